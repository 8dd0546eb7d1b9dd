// Three real nodes whose network can be partitioned. Each node reaches each of its peers through a relay of its own, so
// cutting the relays to and from a node isolates it. `ClusterNode`, from the test suite, runs a server process.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClusterNode, freePort, until } from '../../build/test/support/processes/process-cluster.js'
import { host, Relay } from './relay.js'

/**
 * @typedef {{ id: string, httpPort: number, peerPort: number }} Member
 * @typedef {{ from: string, to: string, port: number, relay: Relay }} Link
 */

export class Cluster {
  /** @type {ClusterNode[]} */
  nodes
  /** @type {Link[]} */
  #links

  /**
   * @param {ClusterNode[]} nodes
   * @param {Link[]} links
   */
  constructor(nodes, links) {
    this.nodes = nodes
    this.#links = links
  }

  /** @returns {Promise<Cluster>} */
  static async start() {
    const directory = mkdtempSync(join(tmpdir(), 'holdfast-example-'))
    const members = await Promise.all(['n1', 'n2', 'n3'].map(choosePorts))
    const links = await startRelays(members)
    const nodes = members.map((member) => new ClusterNode(member, membersFlag(member, links), directory))
    cleanUpAtExit(nodes, directory)
    for (const node of nodes) node.start()
    await Promise.all(nodes.map((node) => node.ready()))
    return new Cluster(nodes, links)
  }

  /**
   * Waits until these nodes agree that one of them is the leader, and returns it.
   * @param {ClusterNode[]} nodes
   * @returns {Promise<ClusterNode>}
   */
  leaderOf(nodes) {
    return until('the nodes agree on a leader', async () => {
      const views = await Promise.all(nodes.map((node) => node.view()))
      return nodes.find(({ id }) => views.every((view) => view?.leader === id))
    })
  }

  /**
   * Cuts a node off from its peers. Clients can still reach it.
   * @param {ClusterNode} node
   */
  isolate({ id }) {
    for (const { from, to, relay } of this.#links) {
      if (from === id || to === id) relay.cut()
    }
  }

  heal() {
    for (const { relay } of this.#links) relay.heal()
  }

  async stop() {
    await Promise.all(this.nodes.map((node) => node.kill()))
    this.heal()
    for (const { relay } of this.#links) relay.close()
  }
}

/**
 * @param {string} id
 * @returns {Promise<Member>}
 */
async function choosePorts(id) {
  return { id, httpPort: await freePort(), peerPort: await freePort() }
}

/**
 * Starts a relay from each member to each other member.
 * @param {Member[]} members
 * @returns {Promise<Link[]>}
 */
async function startRelays(members) {
  const links = []
  for (const from of members) {
    for (const to of members.filter((member) => member !== from)) {
      const port = await freePort()
      const relay = new Relay({ port, targetPort: to.peerPort })
      links.push({ from: from.id, to: to.id, port, relay })
    }
  }
  return links
}

/**
 * Returns the value of `--members` for one node: its own address, and those of its relays in place of its peers.
 * @param {Member} member
 * @param {Link[]} links
 * @returns {string}
 */
function membersFlag({ id, peerPort }, links) {
  const self = `${id}=${host}:${peerPort}`
  const peers = links.filter(({ from }) => from === id).map(({ to, port }) => `${to}=${host}:${port}`)
  return [self, ...peers].toSorted().join(',')
}

/**
 * Leaves no node and no data behind, even if the example fails or is interrupted.
 * @param {ClusterNode[]} nodes
 * @param {string} directory
 */
function cleanUpAtExit(nodes, directory) {
  // By default, these signals end the process without an `exit` event.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  process.once('exit', () => {
    for (const node of nodes) node.signal('SIGKILL')
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  })
}
