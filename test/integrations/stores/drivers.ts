// Locates the drivers and servers that the `stores` suite installs into the cache. The manifests are in `drivers`.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'

const cache = join(root, 'node_modules/.cache')

/** Returns the path of a program in the conda-forge environment of a server. */
export function serverProgram(server: 'mysql' | 'mongodb' | 'seaweedfs', program: string): string {
  return join(cache, `holdfast-${server}`, 'bin', program)
}

/** Loads an npm package of a manifest. The compiler cannot see these packages, so the caller declares what it uses. */
export function loadDriver(manifest: 'mysql2' | 'node' | 'mongoose' | 'older-s3', name: string): unknown {
  return createRequire(join(cache, 'holdfast-stores', manifest, 'package.json'))(name)
}

export const pythonWithDrivers = join(cache, 'holdfast-stores/python/bin/python')
export const pythonWithAlembic = join(cache, 'holdfast-stores/alembic/bin/python')
export const migrationPackages = join(cache, 'holdfast-stores/migrations/node_modules')
export const postgresPackages = join(cache, 'holdfast-guards/node_modules')
export const javaDriversClassPath = join(cache, 'holdfast-stores/java/*')
export const goDriversModule = join(root, 'test/integrations/stores/drivers/go')
