// Routes for whoever runs the node: whether the process works, whether clients should use it, and its metrics.
import type { FastifyReply } from 'fastify'
import * as api from '../../api/index.ts'
import type { App, Backend } from '../../service/backend.ts'
import { sendProblem, whyNotReady } from '../problem.ts'
import { shortageProblem } from '../shortages.ts'
import { Routes } from './routes.ts'

export function addHealthRoutes(app: App, backend: Backend): void {
  const routes = new Routes('operation', app, backend)
  routes.other('GET /healthz', {
    id: 'health',
    needs: 'nothing',
    summary: 'Check that the process is alive',
    answers: { 200: api.Healthy },
    answer: (reply) => reply.send({ status: 'ok' }),
  })
  routes.other('GET /readyz', {
    id: 'readiness',
    needs: 'nothing',
    summary: 'Check that the node can serve: it knows a leader, is up to date, and refuses nothing that others accept',
    answers: { 200: api.Ready },
    problems: ['no_leader', 'disk_low', 'overloaded'],
    answer: (reply) => answerReadiness(backend, reply),
  })
  routes.other('GET /metrics', {
    id: 'metrics',
    needs: { right: 'read', on: 'someLock' },
    summary: 'Metrics in the text format of Prometheus',
    answers: { 200: api.MetricsText },
    answer: async (reply) => {
      const text = await backend.metrics.text()
      return reply.type(backend.metrics.contentType).send(text)
    },
  })
}

/**
 * A node that refuses new work is not ready as long as clients are better off at another. When the leader refuses it for
 * all, the nodes say so and stay ready: a balancer without any node would cut off the renewals, and all locks were lost.
 */
function answerReadiness(backend: Backend, reply: FastifyReply): void {
  const { node } = backend
  const { replica } = node
  if (replica?.readiness().ready !== true)
    return sendProblem(reply, { code: 'no_leader', detail: whyNotReady(backend) })
  const everywhere = shortageProblem(node, replica.leader)
  const here = shortageProblem(node, node.setup.self)
  if (everywhere !== null) reply.send({ ready: true, refusing: everywhere.detail })
  else if (here !== null) sendProblem(reply, here)
  else reply.send({ ready: true })
}
