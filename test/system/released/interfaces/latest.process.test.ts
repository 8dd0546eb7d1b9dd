// Compares the public interfaces of the Python, Go and Java clients with those of the latest release. That release has passed
// the same comparison with its predecessor.
import t from 'tap'
import type { Test } from 'tap'
import { jar } from '../../../support/toolchains/java.ts'
import { temporaryDirectory } from '../../../support/temporary-directory.ts'
import { current, latestRelease, sourcesOf } from '../../../support/releases/builds.ts'
import { buildJar, goBreaks, javaBreaks, pythonBreaks } from './compare.ts'

// With empty caches, Go first compiles the standard library.
t.setTimeout(900_000)
const timeout = 900_000

function versionsOf(t: Test, path: string) {
  const scratch = temporaryDirectory(t)
  return { older: sourcesOf(latestRelease, { path, scratch }), newer: sourcesOf(current, { path, scratch }) }
}

t.test(`the Python client keeps the interface of ${latestRelease.version}`, { timeout }, async (t) => {
  // Only the `with` statement calls these methods, which now name its three arguments in order to see the exception.
  const isDeliberate = (change: string): boolean => /\.(AsyncClient\.__aexit|(Client|Running)\.__exit)__\(/.test(change)
  const changes = await pythonBreaks(versionsOf(t, 'clients/python/src'))
  t.strictSame(
    changes.filter((change) => !isDeliberate(change)),
    [],
  )
})

t.test(`the Go client keeps the interface of ${latestRelease.version}`, { timeout }, async (t) => {
  t.strictSame(await goBreaks(t, versionsOf(t, 'clients/go')), [])
})

t.test(`the Java client keeps the interface of ${latestRelease.version}`, { timeout }, async (t) => {
  const { older } = versionsOf(t, 'clients/java')
  // The default implementations of these methods only threw an exception.
  const nowAbstract = [
    'DistributedLock.withMetadata(java.util.Map)',
    'DistributedLock.withQueueListener(java.util.function.Consumer)',
    'DistributedSemaphore.withMetadata(java.util.Map)',
    'DistributedSemaphore.withQueueListener(java.util.function.Consumer)',
    'Election.withQueueListener(java.util.function.Consumer)',
    'HoldfastClient.inspect(java.lang.String)',
    'HoldfastClient.list(java.lang.String)',
    'HoldfastClient.openSession(java.time.Duration,java.util.Map)',
    'MultiLock.withMetadata(java.util.Map)',
    'MultiLock.withQueueListener(java.util.function.Consumer)',
  ].map((method) => `holdfast.${method}:METHOD_NOW_ABSTRACT`)
  // An interface can gain methods, which only a handwritten stub must implement.
  const added = [
    'Grant.setMetadata(java.util.Map)',
    'HoldfastClient.isReachable()',
    'HoldfastClient.reopeningSession()',
    'HoldfastClient.view(java.lang.String)',
    'HoldfastClient.view(java.lang.String,java.util.function.BiConsumer)',
    'HoldfastClient.viewPrefix(java.lang.String)',
    'HoldfastClient.viewPrefix(java.lang.String,java.util.function.BiConsumer)',
    'HoldfastClient.watch(java.lang.String)',
    'HoldfastClient.watchPrefix(java.lang.String)',
    'HoldfastClient$Builder.listener(java.util.function.Consumer)',
    'HoldfastSession.member()',
  ].map((method) => `holdfast.${method}:METHOD_ADDED_TO_INTERFACE`)
  const changes = await javaBreaks({ older: await buildJar(older), newer: jar })
  t.strictSame(changes.toSorted(), [...nowAbstract, ...added].toSorted())
})
