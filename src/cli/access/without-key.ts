// The environment for processes that a command starts. They work under a lock, and have no need of the right to take others.

export function environmentWithoutKey(): NodeJS.ProcessEnv {
  const { HOLDFAST_KEY: _key, HOLDFAST_KEY_FILE: _file, ...rest } = process.env
  return rest
}
