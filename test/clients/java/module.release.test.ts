// Uses the Java client's jar as a named module, in a runtime image that jlink has made.
import t from 'tap'
import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { jar, quickStart, readProgram, run } from '../../support/toolchains/java.ts'
import { startSecureCluster } from '../../support/tls/secure-cluster.ts'

const timeout = 600_000
t.setTimeout(timeout)

t.test('the module exports only the API', { timeout }, async (t) => {
  const description = await run(['java', '-p', jar, '--describe-module', 'holdfast'])
  t.same(description.match(/^exports .*/gm)?.toSorted(), ['exports holdfast', 'exports holdfast.testing'])
})

t.test('a linked application takes a lock over TLS', { timeout }, async (t) => {
  const directory = temporaryDirectory(t)
  writeFileSync(join(directory, 'module-info.java'), 'module application { requires holdfast; }')
  writeFileSync(join(directory, 'Linked.java'), readProgram('Linked.java'))
  await run(['javac', '-p', jar, '-d', 'classes', 'module-info.java', 'Linked.java'], directory)
  const modules = ['-p', [jar, 'classes'].join(delimiter), '--add-modules', 'application']
  await run(['jlink', ...modules, '--output', 'image'], directory)

  const { env } = await startSecureCluster(t, 3, { isClientTlsOnly: true })
  const java = [join(directory, 'image/bin/java'), ...quickStart]
  const main = ['-m', 'application/application.Linked']
  t.equal(await run([...java, ...main], directory, env), 'locked\n')
})
