// The OpenAPI document, made from the schemas of the routes: at /openapi.json, and for people at /docs.
import swagger from '@fastify/swagger'
import type { SwaggerTransformObject } from '@fastify/swagger'
import swaggerUi from '@fastify/swagger-ui'
import { NoQuery } from './api.ts'
import { asDocumented } from './route-schema.ts'
import type { App } from './backend.ts'

/** A body is optional if all its fields are. */
const withOptionalBodies: SwaggerTransformObject = (document) => {
  if (!('openapiObject' in document)) return document.swaggerObject
  for (const path of Object.values(document.openapiObject.paths ?? {})) {
    const body = path?.post?.requestBody
    if (body === undefined || '$ref' in body) continue
    const schema = body.content['application/json']?.schema
    body.required = schema !== undefined && 'required' in schema
  }
  return document.openapiObject
}

/** To be called before the routes are added. */
export async function addOpenApi(app: App): Promise<void> {
  await app.register(swagger, {
    transform: ({ schema, url }) => ({ schema: asDocumented(schema), url }),
    transformObject: withOptionalBodies,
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
