// The OpenAPI document, made from the schemas of the routes: at /openapi.json, and for people at /docs.
import swagger from '@fastify/swagger'
import type { SwaggerTransformObject } from '@fastify/swagger'
import swaggerUi from '@fastify/swagger-ui'
import { NoQuery, problemId } from '../api/index.ts'
import { bodyExamples, parameterExamples } from './open-api-examples.ts'
import { capitalize, NamedSchemas } from './open-api-schemas.ts'
import type { JsonSchema } from './open-api-schemas.ts'
import { asDocumented } from './route-schema.ts'
import type { App } from '../service/backend.ts'

type Content = Record<string, { schema: JsonSchema; examples?: object }>

/** The parts of an operation that are rewritten here. */
interface Operation {
  readonly operationId: string
  readonly tags: readonly string[]
  parameters?: { readonly name: string; readonly in: string; schema: JsonSchema; example?: string | undefined }[]
  readonly requestBody?: { required: boolean; readonly content: Content }
  readonly responses: Record<string, { readonly content?: Content; readonly headers?: Content }>
}

const apiVersionHeader = {
  name: 'Holdfast-Api',
  in: 'header',
  description:
    'The cluster version whose enum values the client knows; 1 if absent. `mode` and `endedBy` report a newer value as ' +
    'the closest older one. `actualMode` and `actualEndedBy` always have the real value.',
  schema: { type: 'integer', minimum: 1 },
}

const forGenerators: SwaggerTransformObject = (document) => {
  if (!('openapiObject' in document)) return document.swaggerObject
  const { paths = {}, components = {} } = document.openapiObject
  const schemas = new NamedSchemas()
  schemas.add(components.schemas?.[problemId] as JsonSchema, problemId)
  for (const methods of Object.values(paths as Record<string, Record<string, Operation>>))
    for (const operation of Object.values(methods)) completeOperation(operation, schemas)
  Object.assign(components, { schemas: schemas.byName })
  return document.openapiObject
}

function completeOperation(operation: Operation, schemas: NamedSchemas): void {
  const { operationId, tags, requestBody, responses } = operation
  const name = capitalize(operationId)
  if (!tags.includes('cluster') && !tags.includes('operation'))
    (operation.parameters ??= []).push({ ...apiVersionHeader })
  for (const parameter of operation.parameters ?? []) {
    parameter.schema = schemas.add(parameter.schema, name)
    if (parameter.in === 'path') parameter.example = parameterExamples[parameter.name]
  }
  const json = requestBody?.content['application/json']
  if (requestBody !== undefined && json !== undefined) {
    // A body is optional if all its fields are.
    requestBody.required = 'required' in json.schema
    json.schema = schemas.add(json.schema, `${name}Request`)
    json.examples = Object.fromEntries(
      Object.entries(bodyExamples[operationId] ?? {}).map(([key, value]) => [key, { value }]),
    )
  }
  for (const [status, { content = {}, headers = {} }] of Object.entries(responses))
    for (const part of [...Object.values(content), ...Object.values(headers)])
      part.schema = schemas.add(part.schema, `${name}${status === '202' ? 'Pending' : ''}Response`)
}

/** To be called before the routes are added. */
export async function addOpenApi(app: App): Promise<void> {
  await app.register(swagger, {
    transform: ({ schema, url }) => ({ schema: asDocumented(schema), url }),
    transformObject: forGenerators,
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Holdfast',
        version: '1',
        description: 'A replicated lock store. Every node answers every call.',
        license: { name: 'MIT', identifier: 'MIT' },
      },
      servers: [{ url: '/', description: 'the node that gave this document' }],
      components: {
        securitySchemes: { key: { type: 'http', scheme: 'bearer', description: 'an access key, or a signed token' } },
      },
      // A cluster without an access file needs none.
      security: [{ key: [] }, {}],
    },
    refResolver: {
      buildLocalReference: ({ $id }, _base, _fragment, i) => (typeof $id === 'string' ? $id : `schema-${i}`),
    },
  })
  await app.register(swaggerUi, { routePrefix: '/docs' })
}

export function addOpenApiRoute(app: App): void {
  const options = { schema: { hide: true, querystring: NoQuery }, config: { needs: 'nothing' } } as const
  app.get('/openapi.json', options, (_request, reply) => {
    reply.send(app.swagger())
  })
}
