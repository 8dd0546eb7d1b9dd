// Finds the commands and routes of a release that the scenarios do not exercise. Only a step that succeeds counts,
// because a mistyped step fails in the same way on both builds.
import type * as Testing from '../../../../src/testing/index.ts'
import { call } from '../../../support/processes/http-client.ts'
import { fileOf } from '../../../support/releases/builds.ts'
import type { Build } from '../../../support/releases/builds.ts'
import { commandNames } from '../surface.ts'
import { isSuccess, readRecording, scenarios } from './recordings.ts'
import { removedCommands } from '../removed-names.ts'

export async function uncoveredNames(release: Build): Promise<readonly string[]> {
  const results = scenarios.flatMap((scenario) => [...readRecording(scenario)])
  const steps = results.filter(([, result]) => isSuccess(result)).map(([step]) => step)
  const commands = (await commandNames(release)).flatMap((name) => /^command (.*)(?<! help)$/.exec(name)?.[1] ?? [])
  const kept = commands.filter((command) => !removedCommands.some((name) => command === `holdfast ${name}`))
  return [...kept, ...(await routesOf(release))].filter((name) => {
    const pattern = new RegExp(`${name.replaceAll(/\{\w+\}/g, '[^/ ]+')}([ ?]|$)`)
    return !steps.some((step) => pattern.test(step))
  })
}

async function routesOf(release: Build): Promise<readonly string[]> {
  const { TestCluster }: typeof Testing = await import(fileOf(release, 'testing/index.js'))
  await using cluster = await TestCluster.start({ nodes: 1 })
  const { body } = await call(`${cluster.endpoints[0]}/openapi.json`, { method: 'GET' })
  return Object.entries<object>(Object(body['paths'])).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  )
}
