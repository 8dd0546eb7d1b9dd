// Installs, runs, upgrades and removes the Debian package on a clean system, with the documented commands. Each test
// depends on the state that the previous one left.
import t from 'tap'
import { options } from '../../../../src/server/flags.ts'
import { ownRelease } from '../../../../src/base/version.ts'
import { commandsBelow } from '../../../support/docs/pages.ts'
import { latestRelease } from '../../../support/releases/builds.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import { bootDebian } from './booted-debian.ts'
import { hostShell, installed } from '../shell.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

t.setTimeout(600_000)

const packages = temporaryDirectory(t)
await hostShell(
  `node scripts/pack/debian.mjs --node '${installed.node}/bin/node' --compression none --into '${packages}'`,
)
const { shell: debian } = await bootDebian(t, packages)
const follow = (heading: string): Promise<string> => debian(commandsBelow('docs/operations/install/debian.md', heading))
const property = (unit: string, name: string): Promise<string> => debian(`systemctl show -P ${name} ${unit}`)

/** Lists all files, users and groups, except for the system's own logs, caches and package records. */
async function inventory(): Promise<readonly string[]> {
  const books = /^\/(tmp|var\/(tmp|cache|backups|log\/(apt|journal)|lib\/(apt|systemd)))\/|-(old)?$/
  const lines = await debian('find / -xdev; cat /etc/passwd /etc/group')
  return lines.split('\n').filter((line) => !books.test(line))
}
const before = new Set(await inventory())

t.test('lintian finds no error in the package', async (t) => {
  // Only this test's package is uncompressed.
  const ignored = 'uses-no-compression-for-control-tarball,uses-no-compression-for-data-tarball'
  await t.resolves(hostShell(`lintian --fail-on error --suppress-tags ${ignored} '${packages}'/holdfast_*.deb`))
})

t.test('the package installs without a system Node.js, and starts nothing', async (t) => {
  t.match(await follow('Install'), 'To run a node, read /etc/holdfast/node.conf')
  t.equal(await debian('holdfast --version'), ownRelease)
  await t.rejects(debian('command -v node'))
  t.equal(await property('holdfast', 'ActiveState'), 'inactive')
  t.equal(await debian('dpkg --verify holdfast; systemd-analyze verify holdfast.service 2>&1'), '')
})

t.test('the man page and the settings explain every variable, and bash completes commands', async (t) => {
  const manual = await debian('man holdfast')
  for (const text of [manual, await debian('cat /etc/holdfast/node.conf')])
    t.same(
      options.filter(({ variable }) => !text.includes(variable)),
      [],
    )
  t.match(manual, 'holdfast run --ttl 10s --wait 5m deploy -- make deploy')
  t.equal(await debian('MANWIDTH=120 man --warnings holdfast 2>&1 >/dev/null'), '')
  const completed = await debian(`set +e; . /usr/share/bash-completion/bash_completion; __load_completion holdfast
    COMP_WORDS=(holdfast stat) COMP_CWORD=1; _holdfast; echo "$COMPREPLY"`)
  t.equal(completed, 'status')
})

t.test('a single node serves locks and the console from its sandbox', async (t) => {
  t.match(await follow('Run a single node'), 'I hold the lock')
  t.match(await debian(`curl -fsH 'accept: text/html' 127.0.0.1:7101/`), '<title>Holdfast')
  const pid = await property('holdfast', 'MainPID')
  t.equal(await debian(`stat -c %U /proc/${pid}`), 'holdfast')
  t.match(await debian(`cat /proc/${pid}/status`), /CapBnd:\s0+\n.*NoNewPrivs:\s1\nSeccomp:\s2/s)
  await t.rejects(debian(`nsenter --mount --target ${pid} touch /var/lib/other`), /Read-only file system/)
  await t.resolves(debian('systemd-analyze security --threshold=20 holdfast'), 'its exposure is at most 2 of 10')
  t.notMatch(await property('multi-user.target', 'After'), 'holdfast', 'the boot does not wait for a majority')
})

t.test('a killed node is restarted; a misconfigured one stays down and logs why', async (t) => {
  await debian('systemctl kill --kill-whom=main --signal=KILL holdfast')
  await until('it is restarted', async () => (await property('holdfast', 'NRestarts')) === '1')
  await until('it is ready', () => debian('systemctl is-active holdfast'))
  await debian(
    String.raw`printf 'HOLDFAST_ID = "n9"\r\nHOLDFAST_MEMBERS=n1=127.0.0.1:7209\r\n' >/etc/holdfast/wrong.conf`,
  )
  await t.rejects(debian('systemctl start holdfast@wrong'))
  t.equal(await property('holdfast@wrong', 'ActiveState'), 'failed')
  t.match(await debian('journalctl --sync; journalctl -t holdfast'), 'n9 is not one of --members')
})

t.test('three nodes run on one machine', async (t) => {
  const said = await follow('Run three nodes on one host')
  t.equal(said.match(/follower/g)?.length, 2)
  t.match(said, 'I hold the lock')
})

t.test('needrestart leaves nodes running whose program has been replaced', async (t) => {
  const pids = (): Promise<string> => property('holdfast@n1 holdfast@n2 holdfast@n3', 'MainPID')
  const running = await pids()
  await debian('NEEDRESTART_SUSPEND=1 apt-get install -y --reinstall ./holdfast_*.deb')
  t.match(await debian('needrestart -r a -l 2>&1'), /being deferred:\n systemctl restart holdfast@n1.service/)
  t.equal(await pids(), running)
})

t.test('a node that waits for a safe stop has no time limit, and SIGINT ends its wait', async (t) => {
  await debian(`for id in n1 n2 n3; do
    printf 'HOLDFAST_SAFE_STOP=true\\nHOLDFAST_FULL_STOP_AFTER_MS=never\\n' >>/etc/holdfast/$id.conf
    holdfast can-stop $id --wait 1m && systemctl restart holdfast@$id
  done`)
  await debian('systemctl stop holdfast@n1; systemctl stop --no-block holdfast@n2')
  await until('n2 waits', () => debian('journalctl -u holdfast@n2 | grep "this node keeps running"'))
  t.equal(await property('holdfast@n2', 'TimeoutStopUSec'), 'infinity')
  t.match(await debian('holdfast run hello -- echo held'), 'held')
  await debian('systemctl kill --signal=INT holdfast@n2')
  await until('n2 has stopped', async () => (await property('holdfast@n2', 'ActiveState')) === 'inactive')
  await debian(`systemctl kill --signal=INT holdfast@n3; systemctl stop holdfast@n3
    sed -i '/_STOP/d' /etc/holdfast/n[123].conf; systemctl start holdfast@n1 holdfast@n2 holdfast@n3`)
})

t.test('removal leaves only the data, which a new installation reuses', async (t) => {
  await debian('holdfast acquire kept --ttl 1h --owner before-removal')
  await follow('Uninstall')
  t.same(
    (await inventory()).filter((line) => !before.has(line) && !line.startsWith('/var/lib/holdfast')),
    [],
  )
  t.equal(await debian(`find /var/lib/holdfast -nouser; systemctl list-units --no-legend 'holdfast*'`), '')
  await follow('Install')
  await follow('Run three nodes on one host')
  t.match(await debian('holdfast show kept'), 'before-removal')
  await follow('Uninstall')
})

t.test('an upgrade from the latest release keeps settings and locks', async (t) => {
  // Put the release's program into a copy of the package, with a version that is lower than any other.
  await hostShell(`cd '${packages}'; dpkg-deb --raw-extract holdfast_*.deb former
    rm -r former/usr/lib/holdfast/{build,node_modules,src} former/DEBIAN/md5sums
    cp -r '${latestRelease.directory}'/{build,src,package.json,package-lock.json} former/usr/lib/holdfast
    (cd former/usr/lib/holdfast; npm ci --omit=dev --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel=error)
    sed -i 's/^Version: .*/Version: 0-1/' former/DEBIAN/control
    echo '# The settings differ between releases.' >>former/etc/holdfast/node.conf
    dpkg-deb -Znone --build former former.deb`)
  await debian(`rm -r /var/lib/holdfast; apt-get install -y ./former.deb; echo '# mine' >>/etc/holdfast/node.conf`)
  await until('the former nodes serve', () => follow('Run three nodes on one host'))
  const { token } = JSON.parse(await debian('holdfast acquire kept --ttl 1h --json'))

  t.match(await follow('Upgrade'), 'keeps running the previous version until you restart it')
  const { members } = JSON.parse(await debian('curl -fs 127.0.0.1:7101/v1/cluster'))
  t.match(members, [{ program: ownRelease }, { program: ownRelease }, { program: ownRelease }])
  t.match(JSON.parse(await debian('holdfast show kept --json')), { holders: [{ token }] })
  t.equal(await debian('tail -n 1 /etc/holdfast/node.conf'), '# mine')
})

t.test('packaging fails with an unsupported Node.js', async (t) => {
  await hostShell(`cd '${packages}'; printf '#!/bin/sh\\necho v18.20.4' >old; chmod +x old`)
  await t.rejects(
    hostShell(`node scripts/pack/debian.mjs --node '${packages}/old'`),
    /Node.js 26 or later is required, but found v18.20.4/,
  )
  await t.rejects(hostShell(`node scripts/pack/debian.mjs --node '${packages}'`), /is not a Node.js that runs here/)
})
