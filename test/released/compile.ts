// A script that compiles the releases before any test needs them: all of them, or with `--latest` only the latest.
import { latestRelease, releases } from './builds.ts'

for (const release of process.argv.includes('--latest') ? [latestRelease] : releases) void release.directory
