// Builds and runs the container image with Buildah, which needs no daemon. The base is the minimal Debian plus Node.js.
import { mkdirSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { ownRelease } from '../../../../src/base/version.ts'
import { codeBelow, commandsBelow } from '../../../support/docs/pages.ts'
import { hostShell, installed, shellThrough } from '../shell.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'

t.setTimeout(600_000)

const page = 'docs/operations/install/container.md'
const directory = temporaryDirectory(t)
const buildah = `BUILDAH_ISOLATION=chroot buildah --root '${directory}/images' --runroot '${directory}/run' --storage-driver vfs`

t.test('the image is built from a clone', async (t) => {
  await hostShell(`${buildah} from --name base scratch
    tree=$(${buildah} mount base)
    cp -a '${installed.debian}/.' "$tree"
    cp -a '${installed.node}'/{bin,lib} "$tree/usr/local"
    mkdir -p "$tree/usr/local/etc"
    # npm finds and trusts its registry as it does outside.
    cp /etc/ssl/certs/ca-certificates.crt "$tree/etc/authorities.pem"
    printf 'registry=%s\\ncafile=/etc/authorities.pem\\n' "$(npm config get registry)" >"$tree/usr/local/etc/npmrc"
    ${buildah} config --env PATH=/usr/local/bin:/usr/bin base
    ${buildah} commit --rm base localhost/base`)
  const build = `${buildah} build --pull-never --build-arg NODE_IMAGE=localhost/base`
  await hostShell(commandsBelow(page, 'Build the image').replace('docker build', build))
  const { OCIv1 } = JSON.parse(await hostShell(`${buildah} inspect --type image holdfast`))
  t.match(OCIv1.config, { User: '1000:1000', Entrypoint: ['tini', '--', 'holdfast'], Cmd: ['serve'] })
  await hostShell(`${buildah} from --pull-never --name node localhost/holdfast`)
  t.equal(await hostShell(`${buildah} run node tini -s -- holdfast --version`), ownRelease)
})

t.test('with the documented variables, the image serves a lock and the console', async (t) => {
  const said = await runBesideNode('node')
  t.match(said, '<title>Holdfast')
  t.match(said, 'I hold the lock')
})

t.test('the documented Dockerfile adds the CLI to an image without Node.js', async (t) => {
  const context = `${directory}/application`
  mkdirSync(context)
  writeFileSync(`${context}/Dockerfile`, codeBelow(page, '`holdfast run` in your own image', 'dockerfile'))
  await hostShell(`${buildah} from --name debian scratch
    cp -a '${installed.debian}/.' "$(${buildah} mount debian)"
    ${buildah} config --env PATH=/usr/local/bin:/usr/bin debian
    ${buildah} commit --rm debian localhost/debian
    ${buildah} build --pull-never --from localhost/debian -t application '${context}'
    ${buildah} from --pull-never --name application localhost/application`)
  t.match(await runBesideNode('-e HOLDFAST_ENDPOINTS=http://127.0.0.1:7100 application tini -s --'), 'I hold the lock')
})

/** Starts the documented node, and returns its home page and the output of the documented command in `container`. */
function runBesideNode(container: string): Promise<string> {
  const commands = commandsBelow(page, 'Run a single node')
  const variables = commands.match(/-e \S+/g)?.join(' ')
  const [, command] = commands.split('docker exec holdfast ')
  const isolated = shellThrough('unshare', '--net', '--pid', '--fork', '--kill-child', '--mount-proc')
  return isolated(`ip link set lo up
    ${buildah} run ${variables} node holdfast serve &
    curl -fs --noproxy '*' --retry 60 --retry-delay 1 --retry-all-errors -H 'accept: text/html' 127.0.0.1:7100/
    ${buildah} run ${container} ${command}`)
}
