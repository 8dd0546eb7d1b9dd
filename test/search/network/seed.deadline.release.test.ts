// The seed of the network histories that the release tier plays.
import t from 'tap'
import { inNamespaces, whyNoNamespaces } from '../chaos/sandbox.ts'
import { fromRoot } from '../../support/checkout.ts'

const timeout = 900_000
t.setTimeout(timeout)

const [program = '', ...args] = inNamespaces([fromRoot('test/search/network/search.ts'), '--seed', '1'])
const obstacle = whyNoNamespaces()
const skip = obstacle === null ? false : `it needs Linux namespaces and nftables: ${obstacle}`

void t.spawn(program, args, { skip, timeout }, 'every client keeps its lock while one node with a quorum is reachable')
