// The public names of the latest release that the current build lacks on purpose, as surface.ts spells them. The upgrade
// notes in the changelog must list them too.

/** The flags of these commands are gone with them. */
export const removedCommands: readonly string[] = ['transfer', 'replace', 'forget', 'unpause']

/** Exports, flags, exit codes and variables. */
export const removedPackageNames: readonly string[] = [
  'flag holdfast top --every VALUE',
  'flag holdfast watch --every VALUE',
  'flag holdfast elect --every VALUE',
  'flag holdfast watch --interval VALUE',
  'flag holdfast elect --interval VALUE',
  // Only `cluster.sh` set this, and the manual did not name it.
  'variable HOLDFAST_STOPPED_ENDPOINTS',
  // These were the codes of warnings, which are now errors.
  'variable HOLDFAST_IGNORED_OPTION',
  'variable HOLDFAST_LAZY_RESULT',
]

/** Exported types. */
export const removedTypes: readonly string[] = ['Tried', 'Closed', 'Broken', 'SeveralWaiter', 'Ran', 'Watched']

/** Routes, fields, values and metrics. */
export const removedServedNames: readonly RegExp[] = [
  /\.actual(Mode|EndedBy)\b/,
  // Only a cluster below version 10 rejected these requests with `upgrade_incomplete`.
  / post \/v1\/(access\/(remove|replicate|revoke)|identities\/\{identity\}(\/keys|\/rotate)?) 409\b/,
]
