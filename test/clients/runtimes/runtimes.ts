// The commands that run a program on Bun and Deno. The suite installs both from packages.json.
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'

const packages = join(root, 'node_modules/.cache/holdfast-runtimes/node_modules')
const bunArchitecture = process.arch === 'arm64' ? 'aarch64' : process.arch

/** Neither runtime may contact its makers. */
const offline = ['env', 'DO_NOT_TRACK=1', 'DENO_NO_UPDATE_CHECK=1', 'NO_COLOR=1']

export const runtimes = {
  Bun: [...offline, join(packages, `@oven/bun-linux-${bunArchitecture}/bin/bun`), '--no-install'],
  Deno: [...offline, join(packages, `@deno/linux-${process.arch}-glibc/deno`), 'run', '--allow-all', '--no-lock'],
}
