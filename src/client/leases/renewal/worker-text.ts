// The source code of the renewal thread as a string, so that starting the thread reads no file.
// scripts/pack/worker-text.mjs fills it in when the package is built; otherwise it is null.
export const workerText: string | null = null
