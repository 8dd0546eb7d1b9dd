// Manages hosts in network namespaces, with TLS between their nodes, and adds and removes them as an operator would.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assert } from '../../../../src/base/assert.ts'
import { call } from '../../../support/processes/http-client.ts'
import type { HttpResponse } from '../../../support/processes/http-client.ts'
import { until } from '../../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../../support/processes/process-cluster.ts'
import { authority, certificate } from '../../../support/tls/test-certificates.ts'
import { Member } from '../member.ts'
import type { Timeline } from '../timeline.ts'

export class Hosts {
  /** The hosts that are currently reachable members. */
  members: readonly Member[]
  readonly #spares: Member[]

  private constructor(all: readonly Member[], initialCount: number) {
    this.members = all.slice(0, initialCount)
    this.#spares = all.slice(initialCount)
  }

  /** Starts all nodes at once, so that no later startup competes for CPU. Spare nodes wait with `--join`. */
  static async start(
    nodes: readonly ClusterNode[],
    plan: { initialCount: number; directory: string; timeline: Timeline },
  ): Promise<Hosts> {
    const { initialCount, directory, timeline } = plan
    const ca = await authority()
    const file = (name: string, text: string): string => {
      writeFileSync(join(directory, name), text)
      return join(directory, name)
    }
    const listed = (some: readonly ClusterNode[]): string =>
      some.map((node) => `${node.id}=${peerAddressOf(node)}`).join()
    const first = listed(nodes.slice(0, initialCount))
    const all: Member[] = []
    for (const node of nodes) {
      const own = await certificate(ca, [node.id])
      const flags = {
        ...(all.length < initialCount ? { members: first } : { members: listed([node]), join: first }),
        'peer-ca': file('ca.pem', ca.certificate),
        'peer-cert': file(`${node.id}.pem`, own.certificate),
        'peer-key': file(`${node.id}.key`, own.key),
        'checkpoint-entries': '300',
      }
      all.push(new Member(node, { httpUrl: node.url, timeline, flags }))
    }
    for (const member of all) member.start()
    await Promise.all(
      nodes.map((node, place) => (place < initialCount ? node.ready() : until(`${node.id} runs`, () => node.view()))),
    )
    return new Hosts(all, initialCount)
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

  /** Sends one request to add the next spare host, without retrying. */
  askToAdd(): Promise<HttpResponse> {
    const [spare] = this.#spares
    assert(spare !== undefined, 'a host is left')
    return this.#ask('', { id: spare.id, address: peerAddressOf(spare.node) })
  }

  /** Adds the next spare host, and waits until it is a voter. */
  async add(): Promise<void> {
    await until('a member is added', async () => (await this.askToAdd()).status === 200)
    this.members = [...this.members, ...this.#spares.splice(0, 1)]
    await until('it votes', async () => {
      const { body } = await call(`${this.nodes[0]?.url}/v1/cluster`, { method: 'GET' })
      return (body['members'] as readonly { readonly learner: boolean }[]).every(({ learner }) => !learner)
    })
  }

  /** Stops sending operator requests to this member. */
  giveUp(member: Member): void {
    this.members = this.members.filter((other) => other !== member)
  }

  async remove(member: Member): Promise<void> {
    this.giveUp(member)
    // 404 means that an earlier attempt with an unknown outcome already removed the member.
    await until(`${member.id} is removed`, async () =>
      [200, 404].includes((await this.#ask(`/${member.id}/remove`, {})).status),
    )
  }

  #ask(path: string, body: object): Promise<HttpResponse> {
    return call(`${this.nodes[0]?.url}/v1/cluster/members${path}`, { body })
  }
}

function peerAddressOf({ place }: ClusterNode): string {
  return `${place.host}:${place.peerPort}`
}
