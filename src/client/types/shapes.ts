// Type guards for validating JSON responses. Unknown fields are ignored and any string passes as an enum value, because
// a later cluster version may add both.

export type Check<Value> = (value: unknown) => value is Value

export type Checked<Of> = Of extends Check<infer Value> ? Value : never
type Fields = Readonly<Record<string, Check<unknown>>>

export const isString = (value: unknown): value is string => typeof value === 'string'
export const isBoolean = (value: unknown): value is boolean => typeof value === 'boolean'
/** Matches a non-negative integer, such as a count, duration, token or sequence number. */
export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) >= 0
export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/**
 * Matches an enum value, such as a lock mode. `Known` lists the values of this version, but any string passes, so a
 * `switch` over the result needs a default.
 */
export function enumOf<Known extends string>(): Check<Known> {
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

/** The object type that `Of` validates. Fields whose check accepts undefined are optional. */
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

/** Returns the check unchanged, but compiles only if it accepts every value of the API's response type. */
export function acceptingApiType<ApiResponse>(): <Value>(
  check: Check<Value>,
  ...fits: ApiResponse extends Value ? [] : ['the API has other fields']
) => Check<Value> {
  return (check, ..._fits) => check
}
