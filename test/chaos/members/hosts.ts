// Hosts in network namespaces, with TLS between their nodes, and the operator who makes members of them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assert } from '../../../src/base/assert.ts'
import { call } from '../../support/processes/http-client.ts'
import type { HttpAnswer } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { authority, certificate } from '../../support/tls/test-certificates.ts'
import { Member } from '../member.ts'
import type { Timeline } from '../timeline.ts'

export class Hosts {
  /** Those that are members and can be reached. */
  members: readonly Member[]
  readonly #spares: Member[]

  private constructor(all: readonly Member[], founders: number) {
    this.members = all.slice(0, founders)
    this.#spares = all.slice(founders)
  }

  /** All nodes start at once, so that a start takes no processor from the others later. Spare ones wait with `--join`. */
  static async start(
    nodes: readonly ClusterNode[],
    plan: { founders: number; folder: string; timeline: Timeline },
  ): Promise<Hosts> {
    const { founders, folder, timeline } = plan
    const ca = await authority()
    const file = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text)
      return join(folder, name)
    }
    const listed = (some: readonly ClusterNode[]): string =>
      some.map((node) => `${node.id}=${peerAddressOf(node)}`).join()
    const first = listed(nodes.slice(0, founders))
    const all: Member[] = []
    for (const node of nodes) {
      const own = await certificate(ca, [node.id])
      const flags = {
        ...(all.length < founders ? { members: first } : { members: listed([node]), join: first }),
        'peer-ca': file('ca.pem', ca.certificate),
        'peer-cert': file(`${node.id}.pem`, own.certificate),
        'peer-key': file(`${node.id}.key`, own.key),
        'checkpoint-entries': '300',
      }
      all.push(new Member(node, { httpUrl: node.url, timeline, flags }))
    }
    for (const member of all) member.start()
    await Promise.all(
      nodes.map((node, place) => (place < founders ? node.ready() : until(`${node.id} runs`, () => node.view()))),
    )
    return new Hosts(all, founders)
  }

  get nodes(): readonly ClusterNode[] {
    return this.members.map(({ node }) => node)
  }

  leader(): Promise<Member> {
    return until('a member leads', async () => {
      const views = await Promise.all(this.nodes.map((node) => node.view()))
      return this.members.find(({ id }, place) => views[place]?.leader === id) ?? null
    })
  }

  /** Asks once to add the next spare host. */
  askToAdd(): Promise<HttpAnswer> {
    const [spare] = this.#spares
    assert(spare !== undefined, 'a host is left')
    return this.#ask('', { id: spare.id, address: peerAddressOf(spare.node) })
  }

  /** Adds it, and waits until it votes. */
  async add(): Promise<void> {
    await until('a member is added', async () => (await this.askToAdd()).status === 200)
    this.members = [...this.members, ...this.#spares.splice(0, 1)]
    await until('it votes', async () => {
      const { body } = await call(`${this.nodes[0]?.url}/v1/cluster`, { method: 'GET' })
      return (body['members'] as readonly { readonly learner: boolean }[]).every(({ learner }) => !learner)
    })
  }

  /** It is not asked any more. */
  giveUp(member: Member): void {
    this.members = this.members.filter((other) => other !== member)
  }

  async remove(member: Member): Promise<void> {
    this.giveUp(member)
    // 404: an attempt with an unknown outcome has done it.
    await until(`${member.id} is removed`, async () =>
      [200, 404].includes((await this.#ask(`/${member.id}/remove`, {})).status),
    )
  }

  #ask(path: string, body: object): Promise<HttpAnswer> {
    return call(`${this.nodes[0]?.url}/v1/cluster/members${path}`, { body })
  }
}

function peerAddressOf({ place }: ClusterNode): string {
  return `${place.host}:${place.peerPort}`
}
