// Three real nodes with TLS and access keys, which can be split and restored from a backup.
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Deployment } from '../../../clients/conformance/cluster/deployment.ts'
import type { ViewedHolder } from '../../../clients/conformance/protocol.ts'
import type { ClusterNode } from '../../../support/processes/process-cluster.ts'
import { FaultProxy, pass } from '../../../support/proxies/fault-proxy.ts'
import type { ProxyMode } from '../../../support/proxies/fault-proxy.ts'

/** The connections that one node opens to another. */
interface PeerLink {
  readonly ends: readonly [ClusterNode, ClusterNode]
  readonly proxy: FaultProxy
}

interface ListedLock {
  readonly lock: string
  readonly holders: readonly { readonly token: number; readonly metadata: unknown; readonly revoked?: true }[]
}

export class GroupCluster {
  readonly deployment: Deployment
  readonly #links: readonly PeerLink[]
  readonly #backupFile: string

  private constructor(deployment: Deployment, links: readonly PeerLink[]) {
    this.deployment = deployment
    this.#links = links
    this.#backupFile = join(deployment.directory, 'group.backup')
  }

  static async start(t: Test): Promise<GroupCluster> {
    const deployment = await Deployment.prepare(t, 'TLS')
    const links: PeerLink[] = []
    for (const from of deployment.nodes) {
      const members = [`${from.id}=127.0.0.1:${from.place.peerPort}`]
      for (const to of deployment.nodes.filter((node) => node !== from)) {
        const proxy = await FaultProxy.to({ host: '127.0.0.1', port: to.place.peerPort })
        t.teardown(() => proxy.close())
        links.push({ ends: [from, to], proxy })
        members.push(`${to.id}=127.0.0.1:${proxy.address.port}`)
      }
      deployment.configure(from, { members: members.toSorted().join() })
    }
    await deployment.recover()
    return new GroupCluster(deployment, links)
  }

  /** Makes a linearizable read of the holders of all locks with a prefix, in the order of a view. */
  async list(prefix: string): Promise<ViewedHolder[]> {
    const path = `/v1/locks?prefix=${encodeURIComponent(prefix)}`
    const { status, text } = await this.deployment.call(path, { method: 'GET' })
    assert.equal(status, 200, text)
    const page: { locks: readonly ListedLock[]; cursor: unknown } = JSON.parse(text)
    assert.equal(page.cursor, null, 'one read shows all locks')
    return page.locks.flatMap(({ lock, holders }) =>
      holders.map(({ token, metadata, revoked = false }) => ({ lock, token, metadata, revoked })),
    )
  }

  /** Cuts a node off from its peers. Clients still reach it. */
  isolate(node: ClusterNode): void {
    for (const link of this.#links) if (link.ends.includes(node)) setMode(link, { kind: 'cut' })
  }

  heal(): void {
    for (const link of this.#links) setMode(link, pass)
  }

  async takeBackup(): Promise<void> {
    const { status, bytes } = await this.deployment.call('/v1/backup', { method: 'GET' })
    assert.equal(status, 200)
    writeFileSync(this.#backupFile, bytes)
  }

  /** Replaces the cluster with a new one at the same addresses, which starts from the backup. */
  async restore(): Promise<void> {
    const { deployment } = this
    await Promise.all(deployment.nodes.map((node) => deployment.fail(node, 'killed')))
    for (const node of deployment.nodes) {
      rmSync(node.directory, { recursive: true })
      deployment.configure(node, { restore: this.#backupFile })
    }
    await deployment.recover()
  }
}

function setMode({ proxy }: PeerLink, mode: ProxyMode): void {
  proxy.forth = mode
  proxy.back = mode
}
