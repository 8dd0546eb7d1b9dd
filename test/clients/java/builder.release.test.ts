// Uses the options of the Java client's builder that the conformance adapter does not, because it reads variables.
import t from 'tap'
import { compile, quickStart, readProgram, run } from '../../support/toolchains/java.ts'
import { startSecureCluster } from '../../support/tls/secure-cluster.ts'

const timeout = 600_000
t.setTimeout(timeout)

t.test('a client trusts a private CA only through `caFile` or `sslContext`', { timeout }, async (t) => {
  const classPath = await compile(t, { BuilderOptions: readProgram('BuilderOptions.java') })
  const { HOLDFAST_ENDPOINTS, HOLDFAST_CA_FILE } = (await startSecureCluster(t, 3, { isClientTlsOnly: true })).env
  const program = ['java', ...quickStart, '-cp', classPath, 'BuilderOptions', HOLDFAST_CA_FILE]
  const output = await run(program, undefined, { HOLDFAST_ENDPOINTS })
  t.match(output.trimEnd().split('\n'), [
    /^caFile: locked$/,
    /^sslContext: locked$/,
    /^unfollowed: locked$/,
    /^untrusted: .*certificate is not trusted/,
  ])
})
