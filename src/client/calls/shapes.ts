// Checks that an answer has what the client needs of it. Each check narrows `unknown` to a type. Fields that a check
// does not name are ignored, and any text passes as a word of a set, because a later version of the cluster may say
// more.

export type Check<Value> = (value: unknown) => value is Value

export type Checked<Of> = Of extends Check<infer Value> ? Value : never
type Fields = Readonly<Record<string, Check<unknown>>>

export const isText = (value: unknown): value is string => typeof value === 'string'
export const isFlag = (value: unknown): value is boolean => typeof value === 'boolean'
/** A whole number from 0: a count, a duration, a token or a sequence. */
export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0
export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/**
 * A word such as the mode of a lock. `Known` are the words of this version; the answer may have another, so a `switch`
 * over it needs a default.
 */
export function wordOf<Known extends string>(): Check<Known> {
  return (value): value is Known => typeof value === 'string'
}

export function orNull<Value>(check: Check<Value>): Check<Value | null> {
  return (value): value is Value | null => value === null || check(value)
}

export function orAbsent<Value>(check: Check<Value>): Check<Value | undefined> {
  return (value): value is Value | undefined => value === undefined || check(value)
}

export function listOf<Value>(check: Check<Value>): Check<Value[]> {
  return (value): value is Value[] => Array.isArray(value) && value.every((item) => check(item))
}

/** A field that may be absent is an optional one. */
type Shape<Of extends Fields> = {
  [Name in keyof Of as undefined extends Checked<Of[Name]> ? never : Name]: Checked<Of[Name]>
} & { [Name in keyof Of as undefined extends Checked<Of[Name]> ? Name : never]?: Checked<Of[Name]> }

export function shapeOf<Of extends Fields>(fields: Of): Check<Shape<Of>> {
  const checks = Object.entries(fields).map(([name, check]) => ({ name, check }))
  return (value): value is Shape<Of> => {
    if (!isRecord(value)) return false
    for (const { name, check } of checks) if (!check(value[name])) return false
    return true
  }
}

/** The check as it is. Compiles only if every `Answer`, a type of api/index.ts, passes it. */
export function fitting<Answer>(): <Value>(
  check: Check<Value>,
  ...fits: Answer extends Value ? [] : ['the API has other fields']
) => Check<Value> {
  return (check, ..._fits) => check
}
