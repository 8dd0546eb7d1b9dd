// Tests the first start of a node whose user may not list the parent of its data directory.
import { chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterNode, ProcessCluster } from '../../support/processes/process-cluster.ts'

// Root ignores modes unless it gives up these capabilities.
const through = process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-dac_override,-dac_read_search'] : []

for (const exists of [true, false])
  t.test(
    `a node starts below a parent that it cannot list, ${exists ? 'with' : 'without'} a data directory`,
    async (t) => {
      const cluster = await ProcessCluster.prepare(t, 1)
      const parent = join(cluster.directory, 'parent')
      const data = join(parent, 'n1')
      mkdirSync(exists ? data : parent, { recursive: true })
      chmodSync(parent, 0o311)
      const node = new ClusterNode(cluster.node('n1').place, cluster.members, cluster.directory, { through })
      t.teardown(async () => {
        await node.kill()
        chmodSync(parent, 0o700)
      })
      node.start({ data })
      await t.resolves(node.ready())
    },
  )
