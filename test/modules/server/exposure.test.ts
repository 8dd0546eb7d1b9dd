// Tests which listen addresses need which protections, and where the Host check is on.
import t from 'tap'
import { readConfig } from '../../../src/server/config.ts'
import { checkExposure, checksHost, resolveListenAddresses } from '../../../src/server/exposure.ts'

const peerTls = '--peer-cert c --peer-key k --peer-ca a'
const httpTls = '--http-cert c --http-key k'
const secured = `${peerTls} ${httpTls} --access-file f`
const beyond = '--http 0.0.0.0:3 --peer-listen 0.0.0.0:1'

async function setupOf(flags: string, environment: Record<string, string> = {}) {
  const args = `--id n1 --members n1=127.0.0.1:1,n2=127.0.0.1:2 ${flags}`.trim().split(' ')
  const config = readConfig(args, environment)
  return [config, await resolveListenAddresses(config)] as const
}

async function exposureOf(flags: string, environment?: Record<string, string>): Promise<string | null> {
  return checkExposure(...(await setupOf(flags, environment)))
}

t.test('ports on loopback need no protection, however their address is written', async (t) => {
  t.equal(await exposureOf(''), null)
  for (const host of ['localhost', '127.0.1.1', '127.1', '[::1]', '[0:0:0:0:0:0:0:1]', '[::ffff:127.0.0.1]']) {
    const flags = `--http ${host}:3 --peer-listen ${host}:1 --redis ${host}:4 --sentinel ${host}:5`
    t.equal(await exposureOf(`${flags} --http-url http://n1`), null, host)
  }
})

t.test('an open node is rejected with each exposure, its fix, and the variable that waives them', async (t) => {
  await t.rejects(exposureOf(beyond), {
    name: 'ConfigError',
    message: /^.*holdfast tls ca.*--http-cert.*holdfast key add.*HOLDFAST_TRUSTED_NETWORK=true.*$/,
  })
})

t.test('each port beyond loopback needs its own protections', async (t) => {
  for (const host of ['0.0.0.0', '[::]', '192.0.2.1']) {
    await t.rejects(exposureOf(`--peer-listen ${host}:1`), /could impersonate a member \([^;]*$/)
    t.equal(await exposureOf(`--peer-listen ${host}:1 ${peerTls}`), null)
    for (const port of [`--http ${host}:3`, `--redis ${host}:3`, `--redis 127.0.0.1:4 --sentinel ${host}:3`]) {
      await t.rejects(exposureOf(`${port} ${httpTls}`), /could release any lock/, port)
      await t.rejects(exposureOf(`${port} ${peerTls} --access-file f`), /could read and modify client traffic/, port)
      t.equal(await exposureOf(`${port} ${secured}`), null, port)
    }
  }
})

t.test('a trusted network needs no protection, and gets no warning', async (t) => {
  t.equal(await exposureOf(`${beyond} --trusted-network`), null)
  t.equal(await exposureOf(beyond, { HOLDFAST_TRUSTED_NETWORK: 'true' }), null)
  await t.rejects(exposureOf(beyond, { HOLDFAST_TRUSTED_NETWORK: 'false' }), { name: 'ConfigError' })
})

t.test('a mode that turns a protection off gets a warning, and does not excuse the omission of another', async (t) => {
  t.match(
    await exposureOf(`${beyond} ${secured} --peer-tls accept --http-tls accept --access report`),
    /--peer-tls require.*--http-tls require.*--access require/,
  )
  t.match(await exposureOf(`${beyond} ${peerTls} ${httpTls} --access open`), /can release any lock/)
  await t.rejects(exposureOf(`${beyond} ${peerTls} --access open`), /could read and modify client traffic[^;]*$/)
  await t.rejects(exposureOf(`${beyond} ${httpTls} --access-file f --access report`), /could impersonate[^;]*$/)
})

t.test('Host is checked on loopback unless permissions are enforced, and elsewhere only on request', async (t) => {
  const expected = {
    '': true,
    '--http 127.1:3': true,
    '--trusted-network': true,
    '--access open': true,
    '--access-file f --access report': true,
    [secured]: false,
    [`${beyond} --trusted-network`]: false,
    [`${beyond} --trusted-network --check-host`]: true,
    '--check-host false': false,
  }
  for (const [flags, isChecked] of Object.entries(expected))
    t.equal(checksHost(...(await setupOf(flags))), isChecked, flags)
})
