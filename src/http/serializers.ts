// Response serializers, which omit the fields that a schema does not name. Each is compiled on first use and shared by
// all servers of a process. Compiling all of them would take longer than the rest of building a server.
import type { FastifyInstance } from 'fastify'
import { assert } from '../base/assert.ts'

type Serializer = (body: unknown) => string

const serializers = new WeakMap<object, Serializer>()

export function serialize(app: FastifyInstance, schema: object, body: unknown): string {
  let serializer = serializers.get(schema)
  if (serializer === undefined) {
    serializer = app.serializerCompiler?.({ schema, method: '', url: '' })
    assert(serializer !== undefined, 'a server that is ready has a serializer compiler')
    serializers.set(schema, serializer)
  }
  return serializer(body)
}
