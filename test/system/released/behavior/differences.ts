// Finds the differences between two results that a program could notice. A new field is not one of them.

/** Only the types of these fields are compared. */
const unstableFields = [
  // Text for people.
  /^(title|detail|message|warnings)$/,
  // Elapsed and remaining time.
  /^(\w+In|\w+For|\w*[aA]go|held|silent|waited|joined|remaining|deadline|quarantine|allLocks|clusterTime|monotonic)Ms$/,
  // Positions in the log, which also has entries that timers write.
  /^(term|\w*[iI]ndex)$/,
  // Measurements of the machine, and a token that is derived from its clock.
  /^(firstToken|usage|\w*[bB]ytes)$/,
  // Times by the random ids of keys, which are written periodically.
  /^lastUsed$/,
  // Properties of the build.
  /^(program|version)$/,
]

/** The parts of a string that differ in every run, and what stands for them. */
const placeholders = [
  // The cursors of a scheduler and of a lock's pages are opaque to clients, and contain times or tokens.
  [/(?<=^")(Wz|aDo)[\w-]{20,}/g, '<cursor>'],
  [/\d{4}-\d\d-\d\dT[\d:.]+/g, '<time>'],
  [/127\.0\.0\.1:\d+/g, '<address>'],
  [/[\da-f][\da-f.-]{11,}/g, '<id>'],
] as const

/** Returns one line for each difference: `STEP | FIELD: BEFORE -> AFTER`. */
export function changesBetween(
  before: ReadonlyMap<string, object>,
  after: ReadonlyMap<string, object>,
): readonly string[] {
  return [...before].flatMap(([step, result]) =>
    differences(result, after.get(step)).map((line) => `${step} | ${line}`),
  )
}

/** Returns a line such as `output.nodes.0.why: "refused" -> "denied"` for each difference. */
export function differences(before: unknown, after: unknown, path: readonly string[] = []): readonly string[] {
  const isUnstable = isUnstableField(path.at(-1) ?? '')
  const [was, is] = [before, after].map(isUnstable ? typeOf : summarize)
  if (was !== is) return [`${path.join('.')}: ${was} -> ${is}`]
  if (isUnstable || !(before instanceof Object && after instanceof Object)) return []
  return Object.entries(before).flatMap(([key, value]) => differences(value, Reflect.get(after, key), [...path, key]))
}

/** Replaces everything that `differences` ignores with constants, so that every run gives the same recording. */
export function normalize(result: object): unknown {
  const blanks: Readonly<Record<string, unknown>> = { string: '', number: 0, boolean: false, list: [], object: {} }
  return JSON.parse(JSON.stringify(result), (key, value: unknown) => {
    if (isUnstableField(key)) return blanks[typeOf(value)] ?? null
    return typeof value === 'string' ? JSON.parse(summarize(value)) : value
  })
}

function isUnstableField(key: string): boolean {
  return unstableFields.some((pattern) => pattern.test(key))
}

function typeOf(value: unknown): string {
  if (value === null) return 'null'
  return Array.isArray(value) ? 'list' : typeof value
}

function summarize(value: unknown): string {
  if (Array.isArray(value)) return `list of ${value.length}`
  if (value === undefined || typeof value === 'object') return typeOf(value)
  if (typeof value !== 'string') return JSON.stringify(value)
  return placeholders.reduce((text, [pattern, name]) => text.replaceAll(pattern, name), JSON.stringify(value))
}
