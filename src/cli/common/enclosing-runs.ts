// Tells a nested `holdfast` which locks the `run` and `elect` commands around it hold, so that it can explain why it
// would wait for itself, and uses their tokens only in the cluster that issued them.

/** Holds a word `NAME=TOKEN@CLUSTER` for each lock. The name is percent-encoded, and an unknown cluster is empty. */
const variable = 'HOLDFAST_ENCLOSING'

/** Returns the variable for a command that runs under these locks, in addition to those around this process. */
export function enclosingEnvironment(
  locks: readonly { readonly name: string; readonly token: number }[],
  cluster: string | null,
): NodeJS.ProcessEnv {
  const words = locks.map(({ name, token }) => `${encodeURIComponent(name)}=${token}@${cluster ?? ''}`)
  return { [variable]: [...enclosingWords(), ...words].join(' ') }
}

export function isInsideRun(): boolean {
  return enclosingWords().length > 0
}

/** Whether an enclosing `run` holds this lock, and with this token if one is given. */
export function isEnclosingRun(lock: string, token?: number): boolean {
  const prefix = `${encodeURIComponent(lock)}=${token === undefined ? '' : `${token}@`}`
  return enclosingWords().some((word) => word.startsWith(prefix))
}

/** The cluster that issued the token, if an enclosing `run` holds the lock with it. */
export function enclosingCluster(lock: string, token: number | undefined): string | undefined {
  const prefix = `${encodeURIComponent(lock)}=${token}@`
  return enclosingWords()
    .findLast((word) => word.startsWith(prefix) && word !== prefix)
    ?.slice(prefix.length)
}

function enclosingWords(): readonly string[] {
  return process.env[variable]?.split(' ') ?? []
}
