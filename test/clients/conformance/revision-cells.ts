// Revisions keep the updates of a lock's metadata in call order, even if the network delivers one of them late.
import assert from 'node:assert/strict'
import type { Fault } from './faults.ts'
import { problem } from './gateway.ts'

export const revisionCells = {
  'metadata that arrives after a later update': {
    needs: ['setMetadata'],
    async play(cell) {
      const { gateway } = cell.link
      cell.start()
      await cell.started()
      gateway.intercept = (call) =>
        call === gateway.callsTo('proclaim')[0] ? problem(503, 'outcome_unknown') : undefined
      for (const state of ['ready', 'draining']) {
        cell.channel.send({ command: 'setMetadata', metadata: { state } })
        await cell.expect({ report: 'updated', code: null })
      }
      const [first] = gateway.callsTo('proclaim')
      assert.equal((await cell.operate('proclaim', first?.body)).body['code'], 'revision_stale')
      assert.deepEqual((await cell.inspect()).holders[0]?.metadata, { state: 'draining' })
      await cell.succeed()
    },
  },
} satisfies Record<string, Fault>
