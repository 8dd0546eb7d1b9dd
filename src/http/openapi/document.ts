// Serves the OpenAPI document. For code generators, every object schema gets a name in `components` so that it becomes
// one type, and every integer is declared as 64 bits, because tokens exceed 32.
import { isDeepStrictEqual } from 'node:util'
import type { SwaggerTransformObject } from '@fastify/swagger'
import { fastify } from 'fastify'
import type { FastifyInstance } from 'fastify'
import { Problem, problemId } from '../../api/problem.ts'
import { Type } from '../../api/schema.ts'
import { assert } from '../../base/assert.ts'
import { ok, RawBody } from '../../service/core/responder.ts'
import { operation } from '../../service/operations/operation.ts'
import { routes } from '../routes.ts'
import type { Route } from '../routes.ts'
import { bodyExamples, exampleHints, parameterExamples } from './examples.ts'
import { describeRoute } from './routes.ts'

/**
 * Adds the document's paths below /docs, and returns the route of /openapi.json. The first request loads the Swagger
 * plugin, which would slow down the start. A running application accepts no plugins, so it gets its own.
 */
export function addOpenApi(app: FastifyInstance): Route {
  let docs: Promise<FastifyInstance> | null = null
  const loadDocs = (): Promise<FastifyInstance> => (docs ??= buildDocs())
  app.get('/docs/json', async () => (await loadDocs()).swagger())
  // The page's requests must stay under the path prefix of a proxy. Generators cannot resolve such a relative address.
  app.get('/docs/page.json', async () => ({
    ...(await loadDocs()).swagger(),
    servers: [{ url: '..', description: 'the node that served this page' }],
  }))
  app.get('/docs/yaml', async (_request, reply) => {
    const text = (await loadDocs()).swagger({ yaml: true })
    return reply.type('application/x-yaml').send(text)
  })
  const readDocument = operation({
    name: 'openApi',
    summary: 'The OpenAPI document',
    requires: null,
    responses: { ok: Type.Object({}, { additionalProperties: true }) },
    run: async (_call, done) => {
      const document = (await loadDocs()).swagger()
      done(ok(new RawBody('application/json; charset=utf-8', JSON.stringify(document))))
    },
  })
  return { method: 'GET', path: '/openapi.json', operation: readDocument }
}

async function buildDocs(): Promise<FastifyInstance> {
  const app = fastify()
  app.addSchema(Problem)
  await app.register(import('@fastify/swagger'), {
    transform: ({ url, route }) => ({ schema: describeRoute(route.config?.route), url }),
    transformObject: forGenerators,
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Holdfast',
        version: '1',
        description: 'A replicated lock store. Any node can serve any request.',
        license: { name: 'MIT', identifier: 'MIT' },
      },
      servers: [{ url: '/', description: 'the node that served this document' }],
      components: {
        securitySchemes: { key: { type: 'http', scheme: 'bearer', description: 'an access key, or a JWT' } },
      },
      // A cluster without an access file needs no key.
      security: [{ key: [] }, {}],
    },
    refResolver: {
      buildLocalReference: ({ $id }, _base, _fragment, i) => (typeof $id === 'string' ? $id : `schema-${i}`),
    },
  })
  // These routes exist only to be described. No request reaches them.
  for (const route of routes) app.route({ method: route.method, url: route.path, config: { route }, handler: () => {} })
  await app.ready()
  return app
}

type Content = Record<string, { schema: JsonSchema; examples?: object }>

/** The parts of an operation that are rewritten here. */
interface DocumentedOperation {
  readonly operationId: string
  readonly tags: readonly string[]
  parameters?: { readonly name: string; readonly in: string; schema: JsonSchema; example?: string | undefined }[]
  readonly requestBody?: { required: boolean; readonly content: Content }
  readonly responses: Record<string, { readonly content?: Content; readonly headers?: Content }>
}

const apiHeader = {
  name: 'Holdfast-Api',
  in: 'header',
  description:
    'Marks the caller as a client library, which checks the status of every response; send 7. Without this header, a ' +
    'rejected acquire shows no fencing token.',
  schema: { type: 'integer', minimum: 1 },
}

const clusterHeader = {
  name: 'Holdfast-Cluster',
  in: 'header',
  description:
    'The cluster that the request is meant for; any other rejects it with `wrong_cluster`. In every call about a grant ' +
    'or session, send the id from the response that created it.',
  schema: { type: 'string' },
}

const forGenerators: SwaggerTransformObject = (document) => {
  if (!('openapiObject' in document)) return document.swaggerObject
  const { paths = {}, components = {} } = document.openapiObject
  const schemas = new NamedSchemas()
  schemas.add(components.schemas?.[problemId] as JsonSchema, problemId)
  for (const methods of Object.values(paths as Record<string, Record<string, DocumentedOperation>>))
    for (const operation of Object.values(methods)) completeOperation(operation, schemas)
  Object.assign(components, { schemas: schemas.byName })
  return document.openapiObject
}

function completeOperation(operation: DocumentedOperation, schemas: NamedSchemas): void {
  const { operationId, tags, requestBody, responses } = operation
  const name = capitalize(operationId)
  if (!['cluster', 'identities', 'operation'].some((tag) => tags.includes(tag)))
    (operation.parameters ??= []).push({ ...apiHeader }, { ...clusterHeader })
  for (const parameter of operation.parameters ?? []) {
    parameter.schema = schemas.add(parameter.schema, name)
    if (parameter.in === 'path') parameter.example = parameterExamples[parameter.name]
  }
  const json = requestBody?.content['application/json']
  if (requestBody !== undefined && json !== undefined) {
    // A body is optional if all its fields are.
    requestBody.required = 'required' in json.schema
    json.schema = schemas.add(withNullableCollections(json.schema), `${name}Request`)
    json.examples = Object.fromEntries(
      Object.entries(bodyExamples[operationId] ?? {}).map(([key, value]) => {
        const description = exampleHints[operationId]?.[key]
        return [key, { value, ...(description !== undefined && { description }) }]
      }),
    )
  }
  for (const [status, { content = {}, headers = {} }] of Object.entries(responses))
    for (const part of [...Object.values(content), ...Object.values(headers)])
      part.schema = schemas.add(part.schema, `${name}${status === '202' ? 'Pending' : ''}Response`)
}

interface JsonSchema {
  readonly type?: string | readonly string[]
  readonly title?: string
  readonly description?: string
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly items?: JsonSchema
  readonly [keyword: string]: unknown
}

/**
 * A node takes an optional field that is null as absent. Unless the document says so, a Java client sends an empty list
 * or map for a field that its caller did not set, so that `setIdentity` would remove the other permissions.
 */
function withNullableCollections(body: JsonSchema): JsonSchema {
  const required = [body['required']].flat()
  const fields = Object.entries(body.properties ?? {}).map(([name, field]) => {
    const isCollection = field.type === 'array' || field.type === 'object'
    return [name, isCollection && !required.includes(name) ? { ...field, type: [field.type, 'null'] } : field]
  })
  return { ...body, properties: Object.fromEntries(fields) }
}

class NamedSchemas {
  /** For `components.schemas`. */
  readonly byName: Record<string, JsonSchema> = {}

  /** Returns the schema with references in place of its objects. An object without a `title` gets the given name. */
  add(schema: JsonSchema, name: string): JsonSchema {
    const { type, title = name, description, properties, items, ...keywords } = schema
    const types = [type].flat()
    if (types.includes('integer')) return { ...schema, format: 'int64' }
    // The Java code that openapi-generator writes for an enum of booleans does not compile.
    if (type === 'boolean') return { type, ...(description !== undefined && { description }) }
    if (items !== undefined) return { ...schema, items: this.add(items, `${name}Item`) }
    if (properties === undefined) return schema

    const fields = Object.entries(properties).map(([field, of]) => [field, this.add(of, title + capitalize(field))])
    const named = { type: 'object', ...keywords, properties: Object.fromEntries(fields) }
    assert(isDeepStrictEqual((this.byName[title] ??= named), named), `two different schemas are named ${title}`)
    const reference = { $ref: `#/components/schemas/${title}` }
    const use = types.includes('null') ? { anyOf: [reference, { type: 'null' }] } : reference
    return description === undefined ? use : { ...use, description }
  }
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
