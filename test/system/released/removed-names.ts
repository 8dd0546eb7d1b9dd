// The public names of the latest release that the current build lacks on purpose, as surface.ts spells them. The upgrade
// notes in the changelog must list them too.

/** The flags of these commands are gone with them. */
export const removedCommands: readonly string[] = []

/** Exports, flags, exit codes and variables. */
export const removedPackageNames: readonly string[] = ['flag holdfast close-sessions --revoke']

/** Exported types. */
export const removedTypes: readonly string[] = []

/** Routes, fields, values and metrics. */
export const removedServedNames: readonly RegExp[] = []
