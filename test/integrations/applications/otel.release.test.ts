// Runs programs/otel.mjs, which tests `holdfast/otel` with the OpenTelemetry SDK, against both packages.
import t from 'tap'
import { clientTarball, fullTarball } from '../../support/projects.ts'
import { Application } from './application.ts'

for (const [name, tarball] of Object.entries({ holdfast: fullTarball, 'holdfast-client': clientTarball })) {
  t.test(`the package ${name} records spans and metrics with the OpenTelemetry SDK`, async (t) => {
    const application = new Application(t, tarball)
    const { variables } = await application.startCluster(t)
    t.match(await application.run(['--test-reporter=tap', 'otel.mjs'], variables), /^# pass 9\n# fail 0$/m)
    const asJestDoes = `typeof require('./node_modules/holdfast/build/cjs/otel/index.js').instrumentHoldfast`
    t.equal(await application.run(['-p', asJestDoes]), 'function\n')
  })
}
