// Names the file system that holds the data of a benchmark. A journal matters: with one, every synced append also commits
// the file's new size to it.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { basename } from 'node:path'

export const unknownFileSystem = 'an unknown file system'

/** Returns a phrase such as "ext4 with a journal (loop device)". Only Linux provides the facts. */
export function describeFileSystem(directory: string): string {
  const flags = ['--noheadings', '--raw', '--output', 'FSTYPE,MAJ:MIN', '--target', directory]
  const { status, stdout } = spawnSync('findmnt', flags, { encoding: 'utf8' })
  if (status !== 0) return unknownFileSystem
  // If several file systems are mounted at one path, the last hides the others.
  const [type = '', deviceNumber = ''] = stdout.trim().split(/\s+/).slice(-2)
  const link = `/sys/dev/block/${deviceNumber}`
  const device = existsSync(link) ? basename(realpathSync(link)) : ''
  return `${type} ${describeJournal(type, device)}${device.startsWith('loop') ? ' (loop device)' : ''}`
}

function describeJournal(type: string, device: string): string {
  if (type === 'xfs') return 'with a journal'
  if (type === 'tmpfs') return 'without a journal'
  if (type === 'btrfs' || type === 'zfs') return 'with copy-on-write'
  const task = `/sys/fs/ext4/${device}/journal_task`
  if (!existsSync(task)) return 'with or without a journal'
  return readFileSync(task, 'utf8').trim() === '<none>' ? 'without a journal' : 'with a journal'
}
