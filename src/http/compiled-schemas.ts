// Schemas are compiled when a call first needs them, and once for all servers of a process. Compiling them all takes
// longer than the rest of building a server, most are never needed, and a test may build servers by the dozen.
import type { FastifySchemaCompiler, FastifySchemaValidationError } from 'fastify'
import type { App } from '../service/backend.ts'

/** As ajv makes it. */
interface Validator {
  (value: unknown): boolean
  readonly errors?: FastifySchemaValidationError[] | null
}

/** What is wrong with a value; null if nothing is. */
export type Check = (value: unknown) => FastifySchemaValidationError[] | null
export type Serializer = (body: unknown) => string

type Place = Parameters<FastifySchemaCompiler<object>>[0]

const validators = new WeakMap<object, Validator>()
const serializers = new WeakMap<object, Serializer>()

/** To be called before the routes are added. */
export function compileSchemasWhenNeeded(app: App): void {
  let hasCompilers = false
  app.addHook('onRoute', (route) => {
    if (route.schema?.response === undefined) return
    // Fastify makes its compilers for the first route that brings none of its own.
    if (!hasCompilers) return void (hasCompilers = true)
    route.validatorCompiler = (place) => {
      const check = checkOf(app, { ...place, schema: Object(place.schema) })
      return (value) => {
        const error = check(value)
        return error === null || { error }
      }
    }
    route.serializerCompiler = (place) => serializerOf(app, { ...place, schema: Object(place.schema) })
  })
}

export function checkOf(app: App, place: Place): Check {
  let validator = validators.get(place.schema)
  return (value) => {
    validator ??= kept(validators, place, () => app.validatorCompiler?.(place) as Validator | undefined)
    return validator(value) ? null : (validator.errors ?? [])
  }
}

export function serializerOf(app: App, place: Place): Serializer {
  let serializer = serializers.get(place.schema)
  return (body) => (serializer ??= kept(serializers, place, () => app.serializerCompiler?.(place)))(body)
}

function kept<Compiled>(
  all: WeakMap<object, Compiled>,
  { schema }: Place,
  compile: () => Compiled | undefined,
): Compiled {
  const compiled = all.get(schema) ?? compile()
  if (compiled === undefined) throw new Error('the server has no compilers yet')
  all.set(schema, compiled)
  return compiled
}
