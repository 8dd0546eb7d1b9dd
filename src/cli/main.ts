#!/usr/bin/env node
// The entry point of the `holdfast` CLI. It runs start.ts from a bundle (scripts/pack/program-bundles.mjs), which
// loads much faster than the separate modules. Any further import would delay every command.
import { createRequire } from 'node:module'
import type * as cli from './start.ts'

const require = createRequire(import.meta.url)
const { start }: typeof cli = require('../../bundled/cli/start.js')
await start()
