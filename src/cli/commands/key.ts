// `holdfast key`: creates, lists, revokes and removes the access keys in an access file. It contacts no node, so a
// cluster needs no way to hand out a first key, and operators cannot lock themselves out.
import { resolve } from 'node:path'
import { Option } from 'commander'
import type { Command } from 'commander'
import { checkAccessFile, emergencyMaxMs, parseAccessFile } from '../../access/access-file.ts'
import type { AccessFile } from '../../access/access-file.ts'
import { createKey, credentialName } from '../../access/access-keys.ts'
import {
  expiryOf,
  hasPermission,
  identityIn,
  permanentKeyWarning,
  withKey,
  withoutCredentials,
} from '../../access/edits.ts'
import type { Credentials, PermissionFields } from '../../access/edits.ts'
import { policyWarnings } from '../../access/policy-warnings.ts'
import { emergency } from '../../access/policy.ts'
import { pathMistake, pathWarning } from '../../base/typed-path.ts'
import { Failure } from '../common/failures.ts'
import { readText, replaceFile } from '../common/files.ts'
import { withExamples } from '../common/flags.ts'
import { makeStdoutPrivate, parseWhen, validate, withGrantFlags, withKeyFlags } from '../common/identities.ts'
import type { KeyFlags } from '../common/identities.ts'
import { endedLines, identityLines } from '../output/identity-tables.ts'
import { Output } from '../output/output.ts'

interface FileFlags {
  readonly file: string
  readonly json: boolean
}

export function addKey(program: Command): void {
  const key = withExamples(
    program.command('key'),
    'holdfast key add billing --hold billing/ > billing.key',
    'holdfast key revoke 3f9c1a7be042',
  ).summary('create, list and revoke access keys in the access file')
  const subcommand = (usage: string, about: string, ...examples: string[]): Command =>
    withExamples(key.command(usage), ...examples.map((example) => `holdfast key ${example}`))
      .description(about)
      .addOption(
        new Option('--file <path>', 'path of the access file').default(
          process.env['HOLDFAST_ACCESS_FILE']?.trim() || 'access.json',
          'HOLDFAST_ACCESS_FILE, or access.json',
        ),
      )
      .option('--json', 'print results and errors as JSON', false)
  const addCommand = subcommand(
    'add <identity>',
    'create a key and print it once; permissions are added to those that the identity already has',
    "add billing --hold billing/ --read '*' > billing.key",
    'add admin --administer > admin.key',
    "add billing --expires 90d --note 'for the invoice workers' > billing.key",
  )
  withKeyFlags(withGrantFlags(addCommand)).action(add)
  subcommand('ls', 'list identities with their keys and permissions', 'ls').action(list)
  subcommand(
    'revoke <key-id|subject|identity>',
    'revoke a key, a JWT subject, or all of those of an identity; a revoked key can only release locks, and a subject is deleted',
    'revoke billing',
  ).action((which: string, flags: FileFlags) => endCredentials(which, flags, 'revoke'))
  subcommand(
    'remove <key-id|subject|identity>',
    'delete a key, a JWT subject, or all of those of an identity',
    'remove 3f9c1a7be042',
  ).action((which: string, flags: FileFlags) => endCredentials(which, flags, 'remove'))
  subcommand(
    'emergency',
    "create a temporary administrator's key, which also works if the cluster replicates its identities; it replaces the previous one",
    'emergency --file /etc/holdfast/access.json > emergency.key',
  )
    .option('--expires <when>', 'a duration such as 10m, or a date or time in RFC 3339 format (default: 1h)', parseWhen)
    .action(addEmergencyKey)
}

function add(
  name: string,
  { file, json, expires, note, ...permissions }: FileFlags & KeyFlags & PermissionFields,
): void {
  makeStdoutPrivate()
  const { key, id, sha256 } = createKey()
  const added = { id, sha256, created: new Date().toISOString(), ...(expires && { expires }), ...(note && { note }) }
  const fileWarning = pathWarning(file)
  const { before, after } = change(file, { mayBeNew: true }, (current) => {
    if (identityIn(current, name) === undefined && !hasPermission(permissions))
      throw new Failure(
        'usage',
        `this identity is not in ${file} yet and needs a permission. Add --read, --hold, --operate or --administer`,
      )
    return withKey(current, name, added, permissions)
  })
  const output = new Output({ json })
  output.result({ identity: name, id, key }, () => [key])
  output.remark(
    `created key ${id} for ${name}; it will not be shown again. Copy ${file}, which has its hash, to every node`,
  )
  if (Object.keys(before.identities).length === 0)
    output.remark(
      `warning: ${resolve(file)} is a new access file, with no other identity. On a running cluster it would lock out ` +
        "all other callers: use --file with the cluster's file, or `holdfast identity add` if it replicates its identities",
    )
  if (fileWarning !== null) output.remark(`--file: ${fileWarning}`)
  const permanent = permanentKeyWarning(before, name, added)
  if (permanent !== null) output.remark(`warning: ${permanent}`)
  for (const warning of policyWarnings(after)) output.remark(warning)
}

function addEmergencyKey({ file, json, expires }: FileFlags & { readonly expires?: string }): void {
  makeStdoutPrivate()
  const { key, id, sha256 } = createKey()
  const emergencyKey = { id, sha256, expires: expires ?? parseWhen('1h') }
  if (expiryOf(emergencyKey) > Date.now() + emergencyMaxMs)
    throw new Failure('usage', '--expires: an emergency key lasts at most a day. Use it to create an ordinary key')
  change(file, { mayBeNew: false }, (current) => ({ ...current, emergencyKey }))
  const output = new Output({ json })
  output.result({ id, key, expires: emergencyKey.expires }, () => [key])
  output.remark(`created key ${id}, an administrator until ${emergencyKey.expires} at each node that has ${file}`)
}

function endCredentials(target: string, flags: FileFlags, how: 'revoke' | 'remove'): void {
  let ended: Credentials = { keys: [], subjects: [] }
  change(flags.file, { mayBeNew: false }, (current) => {
    const { emergencyKey, ...others } = current
    if (emergencyKey?.id === credentialName(target)) {
      ended = { keys: [{ identity: emergency.name, id: emergencyKey.id }], subjects: [] }
      return others
    }
    const { file, ...credentials } = withoutCredentials(current, credentialName(target), how)
    ended = credentials
    if (ended.keys.length + ended.subjects.length === 0)
      throw new Failure('usage', `${flags.file} has no matching key or subject. Run \`holdfast key ls\` to list them`)
    return file
  })
  const { keys, subjects } = ended
  const output = new Output(flags)
  output.result({ [`${how}d`]: keys, ...(subjects.length > 0 && { removedSubjects: subjects }) }, () =>
    endedLines(ended, how),
  )
  output.remark(
    `copy ${flags.file} to every node to apply the change. If the cluster replicates its identities, run \`holdfast identity ${how}\`, which applies to all nodes`,
  )
}

function list(flags: FileFlags): void {
  const file = read(flags.file, { mayBeNew: false })
  const output = new Output(flags)
  output.result(file, () => identityLines(file))
  for (const warning of policyWarnings(file)) output.remark(warning)
}

function change(
  file: string,
  how: { readonly mayBeNew: boolean },
  edit: (current: AccessFile) => AccessFile,
): { readonly before: AccessFile; readonly after: AccessFile } {
  let before: AccessFile = { identities: {} }
  let after = before
  // The access file is world-readable, because it holds no secrets and the node may run as another user.
  replaceFile(file, 0o644, () => {
    before = read(file, how)
    after = validate('nothing was done', () => checkAccessFile(edit(before)))
    return `${JSON.stringify(after, null, 2)}\n`
  })
  return { before, after }
}

function read(file: string, { mayBeNew }: { readonly mayBeNew: boolean }): AccessFile {
  const mistake = pathMistake(file)
  if (mistake !== null) throw new Failure('usage', `--file: ${mistake}`)
  const text = readText(file)
  if (mayBeNew && (text ?? '').trim() === '') return { identities: {} }
  if (text === null) throw new Failure('usage', `access file ${file} does not exist. Specify its path with --file`)
  return validate(`invalid access file ${file}`, () => parseAccessFile(text))
}
