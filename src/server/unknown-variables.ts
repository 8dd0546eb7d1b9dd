// Finds environment variables that look like settings but are none. A misspelled variable is otherwise ignored, and the
// node runs with the default. Only names are reported, because a value may be a secret.
import { closest } from 'fastest-levenshtein'
import { options } from './flags.ts'

/** Variables of the client, of `holdfast run` and of `cluster.sh`, which often share an environment with a node. */
const otherVariables =
  /^HOLDFAST_(?:ENDPOINTS|KEY|(?:KEY|CA|HEADERS|CLIENT_CERT|CLIENT_KEY)_FILE|HEADERS|PRESENT_CLIENT_CERT|LOCK|TOKENS?|READING_TOKEN|DEADLINE_MS|ONCE|RUN|ENCLOSING|ATTEMPT|FOLDER|\w+_BASE)$/
/** Kubernetes injects these for each service in the namespace. The group is the name of the service. */
const serviceVariable = /^(\w+?)_(?:SERVICE_HOST|SERVICE_PORT(?:_\w+)?|PORT(?:_\d+_(?:TCP|UDP|SCTP)(?:_[A-Z]+)?)?)$/
/** Also matches the names that a byte order mark or `export` in an environment file produces. */
const holdfastPrefix = /^\W*(?:export\s+)?holdfast_/i
const nameLengthMax = 100

/** Returns one warning for each unknown `HOLDFAST_*` variable. */
export function unknownVariableWarnings(environment: Readonly<Record<string, string | undefined>>): readonly string[] {
  const known = new Set(options.map(({ variable }) => variable))
  const isInjected = (name: string): boolean => `${serviceVariable.exec(name)?.[1]}_SERVICE_HOST` in environment
  return Object.keys(environment)
    .filter((name) => holdfastPrefix.test(name) && !known.has(name) && !otherVariables.test(name) && !isInjected(name))
    .map((name) => {
      const shown = name.slice(0, nameLengthMax)
      const quoted = JSON.stringify(shown).replace('\ufeff', '\\ufeff')
      return `the environment variable ${quoted} is unknown and has no effect (the most similar one is ${nearestTo(shown)})`
    })
}

function nearestTo(name: string): string {
  const normalized = name.replace(holdfastPrefix, 'HOLDFAST_').toUpperCase()
  const variables = options.map(({ variable }) => variable)
  return closest(normalized, variables)
}
