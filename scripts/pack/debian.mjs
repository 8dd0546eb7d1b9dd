// Builds the Debian package for this machine's architecture from the build, deploy/debian and a Node.js runtime, and
// prints its path. Requires dpkg-deb, but neither root nor network access.
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { gzipSync } from 'node:zlib'
import { Command } from 'commander'
import { bashScript, zshScript } from '../../build/src/cli/commands/completion.js'
import { createProgram } from '../../build/src/cli/program.js'
import { ownRelease } from '../../build/src/base/version.js'
import { root } from '../root.mjs'
import { copyProgram } from './copy-program.mjs'
import { manPage } from './debian/man-page.mjs'
import { copyRuntime, findRuntime } from './debian/runtime.mjs'
import { settingsFile } from './debian/settings.mjs'
import { copyManual } from './manual.mjs'

const program = await createProgram()

process.chdir(root)

const command = new Command('npm run pack:debian --')
  .option('--node <program>', 'the Node.js runtime to include', process.execPath)
  .option('--revision <number>', 'the Debian revision; increase it to repack a release with a newer Node.js', '1')
  .option('--maintainer <contact>', 'who distributes the package', 'Holdfast contributors <holdfast@example.org>')
  .option('--compression <kind>', 'xz, gzip or none', 'xz')
  .option('--into <directory>', 'the output directory', 'build')
  .parse()

const tree = mkdtempSync(join(tmpdir(), 'holdfast-debian-'))
process.on('exit', () => rmSync(tree, { recursive: true, force: true }))
try {
  process.stdout.write(`${pack(command.opts())}\n`)
} catch (error) {
  command.error(`No package was made: ${error.message}`)
}

function pack({ node, revision, maintainer, compression, into }) {
  const runtime = findRuntime(node)
  if (runtime.license === null)
    process.stderr.write(`There is no LICENSE beside ${dirname(node)}, so do not pass this package on to others.\n`)
  if (!/^[^<>\n]+ <[^<>@\s]+@[^<>@\s]+>$/.test(maintainer)) throw new Error('--maintainer must be NAME <ADDRESS>')
  const version = `${ownRelease}-${revision}`
  const architecture = shell('dpkg --print-architecture').trim()
  copyProgram(join(tree, 'usr/lib/holdfast'), runtime.path)
  copyRuntime(runtime, join(tree, 'usr/lib/holdfast/node'))
  // Only Node.js is executed. It loads the scripts and libraries.
  shell('find usr/lib/holdfast -type f ! -path usr/lib/holdfast/node/bin/node -exec chmod a-x {} +')
  addCommand()
  addService()
  addManual()
  addChangelog({ version, maintainer, runtime })
  addControl({ Version: version, Maintainer: maintainer, Architecture: architecture, 'Node-Version': runtime.version })
  shell('chmod -R u=rwX,go=rX .')
  const file = resolve(into, `holdfast_${version}_${architecture}.deb`)
  mkdirSync(into, { recursive: true })
  execFileSync('dpkg-deb', ['--root-owner-group', `-Z${compression}`, '--build', tree, file], { stdio: 'pipe' })
  return file
}

function addCommand() {
  write('usr/bin/holdfast', source('holdfast'), 0o755)
  write('usr/share/bash-completion/completions/holdfast', bashScript(program))
  write('usr/share/zsh/vendor-completions/_holdfast', zshScript(program))
}

function addService() {
  const template = source('holdfast@.service')
  write('usr/lib/systemd/system/holdfast@.service', template)
  write('usr/lib/systemd/system/holdfast.service', template.replaceAll('%i', 'node'))
  write('usr/lib/sysusers.d/holdfast.conf', source('sysusers.conf'))
  write('etc/holdfast/node.conf', settingsFile())
  write('etc/needrestart/conf.d/holdfast.conf', source('needrestart.conf'))
}

function addManual() {
  const folder = 'usr/share/doc/holdfast'
  const others = 'Node.js and the libraries have their own licenses, which are in /usr/lib/holdfast.'
  write('usr/share/man/man1/holdfast.1.gz', gzipSync(manPage({ version: ownRelease, date: new Date() }), { level: 9 }))
  write(`${folder}/copyright`, `${readFileSync('LICENSE', 'utf8')}\n${others}\n`)
  copyManual({ from: '.', to: join(tree, folder) })
}

function addChangelog({ version, maintainer, runtime }) {
  const entry = `holdfast (${version}) unstable; urgency=medium

  * Holdfast ${ownRelease} with Node.js ${runtime.version}. See CHANGELOG.md.

 -- ${maintainer}  ${new Date().toUTCString().replace('GMT', '+0000')}
`
  write('usr/share/doc/holdfast/changelog.Debian.gz', gzipSync(entry, { level: 9 }))
}

function addControl(fields) {
  write('usr/share/lintian/overrides/holdfast', source('lintian-overrides'))
  const all = { ...fields, 'Installed-Size': parseInt(shell('du -sk .')) }
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\n`)
  write('DEBIAN/control', source('control') + lines.join(''))
  write('DEBIAN/conffiles', shell(`find etc -type f -printf '/%p\\n' | sort`))
  write('DEBIAN/md5sums', shell('find usr -type f -exec md5sum {} +'))
  for (const script of ['postinst', 'prerm', 'postrm']) write(`DEBIAN/${script}`, source(script), 0o755)
}

function source(name) {
  return readFileSync(join('deploy/debian', name), 'utf8')
}

function write(path, content, mode = 0o644) {
  mkdirSync(dirname(join(tree, path)), { recursive: true })
  writeFileSync(join(tree, path), content, { mode })
}

function shell(line) {
  return execFileSync('sh', ['-c', line], { cwd: tree, encoding: 'utf8' })
}
