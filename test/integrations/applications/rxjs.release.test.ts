// Checks that the client recognizes the observables of RxJS, and that the manual's correction works.
import t from 'tap'
import { clientTarball } from '../../support/projects.ts'
import { Application } from './application.ts'

const program = `
const { defer, lastValueFrom, of } = require('rxjs')
const { LockClient } = require('holdfast/client')

const invoices = defer(() => of('sent'))
async function main() {
  const client = new LockClient()
  console.log(await client.withLock('invoices', () => lastValueFrom(invoices)))
  console.log(await client.withLock('invoices', () => invoices).catch(({ code }) => code))
  await client.close()
}
main()`

const polyfills = { without: '', with: "Symbol.observable = Symbol('observable')" }

for (const [kind, polyfill] of Object.entries(polyfills))
  t.test(`work that returns an observable fails, ${kind} Symbol.observable`, async (t) => {
    const application = new Application(t, clientTarball)
    const { variables } = await application.startCluster(t)
    const output = await application.run([application.write('invoices.cjs', polyfill + program)], variables)
    t.equal(output, 'sent\ninvalid_option\n')
  })
