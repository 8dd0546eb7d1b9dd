// Runs the Java client through every connection case, and through the scenario behind nginx.
import t from 'tap'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { runConnectionCases } from '../conformance/connections/driver.ts'
import { runBehindNginx } from '../conformance/connections/nginx.ts'
import { startTestbed } from '../conformance/driver.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { adapter } from '../../support/toolchains/java.ts'

t.setTimeout(1_800_000)
const timeout = 600_000

function trustInJvm(caFile: string): Record<string, string> {
  const store = join(temporaryDirectory(t), 'trusted.p12')
  const flags = ['-noprompt', '-file', caFile, '-keystore', store, '-storepass', 'changeit']
  execFileSync('keytool', ['-importcert', ...flags], { stdio: 'pipe' })
  return { JAVA_TOOL_OPTIONS: `-Djavax.net.ssl.trustStore=${store} -Djavax.net.ssl.trustStorePassword=changeit` }
}

t.test('the client passes every case', { timeout }, async (t) => {
  const trustStores = { "the JVM's trust store": trustInJvm }
  await runConnectionCases(t, await startTestbed(t), { ...adapter, trustStores })
})

t.test('the client outlasts a leader kill and a new certificate behind nginx', { timeout }, (t) =>
  runBehindNginx(t, [adapter]),
)
