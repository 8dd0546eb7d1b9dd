// Checks that the client recognizes the observables of RxJS, and that the manual's correction causes no warning.
import t from 'tap'
import { clientTarball } from '../package/projects.ts'
import { Application } from './application.ts'

const program = `
const { defer, lastValueFrom, of } = require('rxjs')
const { LockClient } = require('holdfast/client')

process.on('warning', ({ code }) => console.log(code))
const invoices = defer(() => of('sent'))
async function main() {
  const client = new LockClient()
  console.log(await client.withLock('invoices', () => lastValueFrom(invoices)))
  console.log(await lastValueFrom(await client.withLock('invoices', () => invoices)))
  await client.close()
}
main()`

const polyfills = { without: '', with: "Symbol.observable = Symbol('observable')" }

for (const [kind, polyfill] of Object.entries(polyfills))
  t.test(`work that returns an observable causes a warning, ${kind} Symbol.observable`, async (t) => {
    const application = new Application(t, clientTarball)
    const { variables } = await application.startCluster(t)
    const output = await application.run([application.write('invoices.cjs', polyfill + program)], variables)
    t.equal(output, 'sent\nHOLDFAST_LAZY_RESULT\nsent\n')
  })
