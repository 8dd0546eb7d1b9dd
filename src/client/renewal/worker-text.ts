// The source code of the renewal thread as a string, for applications that are bundled into a single file.
// scripts/pack/worker-text.mjs fills it in when the package is built; otherwise it is null.
export const workerText: string | null = null
