// Locates the repository for the scripts, which work in its root directory.
import { join } from 'node:path'

/** The repository's root directory, with a trailing slash. */
export const root = join(import.meta.dirname, '../')
