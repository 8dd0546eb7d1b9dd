// A script that compiles releases before any test needs them: all of them, those whose versions it is given, or with
// `--latest` only the latest.
import { latestRelease, releaseOf, releases } from '../../support/releases/builds.ts'

const named = process.argv.slice(2).map((word) => (word === '--latest' ? latestRelease : releaseOf(word)))
for (const release of named.length > 0 ? named : releases) void release.directory
