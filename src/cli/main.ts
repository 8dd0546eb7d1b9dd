#!/usr/bin/env node
// The entry point of the `holdfast` CLI. It runs start.ts from a bundle (scripts/pack/program-bundles.mjs), which
// loads much faster than the separate modules. It imports nothing, because each import would delay every command.
import type * as cli from './start.ts'

const require = process.getBuiltinModule('node:module').createRequire(import.meta.url)
const { start }: typeof cli = require('../../bundled/cli/start.js')
await start()
