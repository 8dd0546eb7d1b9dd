#!/usr/bin/env node
// The entry point of the `holdfast` CLI. It runs start.ts from a bundle (scripts/pack/program-bundles.mjs), which
// loads much faster than the separate modules. Any further import would delay every command.
//
// The installed command is a CommonJS copy of this file, which saves starting the loader of ES modules. It uses only
// syntax that old releases of Node.js can parse, so that they reach the version check.
import type * as codeCache from './code-cache.ts'
import type * as cli from './start.ts'
import type * as watchdogProcess from './supervise/watchdog-process.ts'

if (Number.parseInt(process.versions.node) < 26) {
  console.error(`holdfast: Node.js 26 or later is required, but found ${process.versions.node}`)
  process.exit(112)
}

// Imports would run before the check, and Node.js 12 cannot require these names.
const { createRequire } = process.getBuiltinModule('node:module')
const { fileURLToPath } = process.getBuiltinModule('node:url')
const pathOf = (bundle: string): string => fileURLToPath(new URL(`../../bundled/cli/${bundle}`, import.meta.url))
const { requireBundle }: typeof codeCache = createRequire(import.meta.url)(pathOf('code-cache.js'))

const [, , command, ...args] = process.argv
if ((command === 'run' || command === 'elect') && args.includes('--'))
  requireBundle<typeof watchdogProcess>(pathOf('watchdog-process.js')).spawnWatchdogEarly()

/** A command that runs out of work before it ends must not exit with 0. This is the code for an unsettled `await`. */
function failUnfinished(): void {
  if (process.exitCode === undefined) process.exitCode = 13
}
process.once('beforeExit', failUnfinished)
void requireBundle<typeof cli>(pathOf('start.js'))
  .start()
  .then(() => process.off('beforeExit', failUnfinished))
