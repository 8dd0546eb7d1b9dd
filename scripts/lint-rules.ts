// The project's own rules for Oxlint, which .oxlintrc.json loads.
import type { RuleTester } from 'oxlint/plugins-dev'

type Rule = Parameters<RuleTester['run']>[1]

const propertyRunners = new Set(['fc.assert', 'fc.sample', 'fc.statistics', 'checkProperty'])
const promiseAssertions = new Set(['t.resolves', 't.rejects'])

/**
 * A test passes if it does not wait for a false property. The rule `no-floating-promises` misses a promise that is passed
 * on, as in `t.doesNotThrow(() => fc.assert(property))` and `t.same(fc.sample(first), fc.sample(second))`.
 */
const awaitProperty: Rule = {
  create: (context) => ({
    CallExpression(call) {
      const name = context.sourceCode.getText(call.callee)
      if (!propertyRunners.has(name)) return
      const { parent } = call
      const isAsserted =
        parent.type === 'CallExpression' && promiseAssertions.has(context.sourceCode.getText(parent.callee))
      const promise = isAsserted ? parent : call
      if (promise.parent.type !== 'AwaitExpression')
        context.report({ node: call, message: `${name} is asynchronous. Await it, or the test cannot fail.` })
    },
  }),
}

const rules: Readonly<Record<string, object>> = { 'await-property': awaitProperty }

export default { meta: { name: 'holdfast' }, rules }
