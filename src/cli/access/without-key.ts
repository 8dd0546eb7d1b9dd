/**
 * Returns the environment for child processes, without the access key: they need no permission to acquire other locks.
 */
export function environmentWithoutKey(): NodeJS.ProcessEnv {
  const { HOLDFAST_KEY: _key, HOLDFAST_KEY_FILE: _file, ...rest } = process.env
  return rest
}
