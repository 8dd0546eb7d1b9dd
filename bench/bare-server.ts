// A minimal Fastify server that only parses a body and responds, as a baseline for the cost of HTTP. It runs in its own
// process and prints its port.
import Fastify from 'fastify'

const app = Fastify({ logger: false })
app.post(
  '/v1/locks/:lock/acquire',
  {
    schema: {
      body: {
        type: 'object',
        properties: { requestId: { type: 'string' }, ttlMs: { type: 'integer' } },
        additionalProperties: false,
      },
      response: { 200: { type: 'object', properties: { lock: { type: 'string' }, token: { type: 'integer' } } } },
    },
  },
  (request, reply) => {
    const { lock } = request.params as { lock: string }
    reply.send({ lock, token: 1 })
  },
)
console.log(new URL(await app.listen({ host: '127.0.0.1', port: 0 })).port)
