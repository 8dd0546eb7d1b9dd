// The program of the renewing thread as one text, for programs that were bundled into a file and have no others beside
// it. scripts/pack/worker-text.mjs writes it into the package; without packing there is none.
export const workerText: string | null = null
