// The libraries whose reactions are measured. Each runs behind an adapter of the conformance suite's protocol
// (test/clients/conformance/README.md). Holdfast's clients use the suite's own adapters.
//
// The adapters of the other systems are in ../peers. They have the recipes `withLock` and `watch`, of which the second
// reports only `synced` and `granted`. Where the library can take a lock from its holder, they add the recipe `revoke`.
// For ../groups, etcd's client and Curator also have `runInSession` with a member, `setMetadata` and `view`, but only
// for a cluster without faults.
import { join } from 'node:path'
import { fromRoot } from '../../test/support/checkout.ts'
import { thisBuild } from '../builds.ts'
import { etcd } from '../peers/etcd.ts'
import { holdfastOf } from '../peers/holdfast.ts'
import { cache, commandOf, installProgram, pythonPathOf, run } from '../peers/programs.ts'
import type { Language } from '../peers/programs.ts'
import { zooKeeper } from '../peers/zookeeper.ts'

export interface Subject {
  readonly system: string
  readonly label: string
  readonly command: readonly string[]
  install(): void
}

export const contenders = [holdfastOf(thisBuild), zooKeeper, etcd]

export const nodeLabel = 'Node.js `LockClient`'
export const kazooLabel = 'Python `kazoo`'

const python = ['env', `PYTHONPATH=${pythonPathOf(thisBuild)}`]
const pythonAdapter = [...python, 'python3', fromRoot('test/clients/conformance/python_adapter.py')]
const goAdapter = join(cache, 'conformance-adapter')

export const subjects: readonly Subject[] = [
  ofHoldfast(nodeLabel, [process.execPath, fromRoot('test/clients/conformance/node-adapter.ts')]),
  ofHoldfast('Python `Client`', [...pythonAdapter, 'blocking']),
  ofHoldfast('Python `AsyncClient`', [...pythonAdapter, 'asyncio']),
  ofHoldfast('Go `Client`', [goAdapter], () =>
    run('go', ['build', '-trimpath', '-o', goAdapter, './internal/adapter'], fromRoot('clients/go')),
  ),
  ofHoldfast('Java `HoldfastClient`', [fromRoot('clients/java/conformance-adapter')], () =>
    run('mvn', ['--batch-mode', '--quiet', '-P-lint', '-DskipTests', 'package'], fromRoot('clients/java')),
  ),
  ofPeer({ system: 'ZooKeeper', label: 'Curator', language: 'Java' }),
  ofPeer({ system: 'ZooKeeper', label: kazooLabel, language: 'Python' }),
  ofPeer({ system: 'etcd', label: 'Go `clientv3`', language: 'Go' }),
]

function ofHoldfast(label: string, command: readonly string[], install = (): void => {}): Subject {
  return { system: thisBuild.name, label, command, install }
}

function ofPeer(
  peer: Pick<Subject, 'system' | 'label'> & { readonly language: Exclude<Language, 'Node.js'> },
): Subject {
  const { system, label, language } = peer
  const program = { kind: 'adapter', language } as const
  const command = [...(language === 'Python' ? python : []), ...commandOf(program, thisBuild)]
  return { system, label, command, install: () => installProgram(program) }
}
