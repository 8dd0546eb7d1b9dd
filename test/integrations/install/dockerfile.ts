// The settings that the Dockerfile gives the image, for the tests that run the program without building that image.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/checkout.ts'

const dockerfile = readFileSync(join(root, 'Dockerfile'), 'utf8')
const instructions = (name: string): string[] => dockerfile.match(new RegExp(`(?<=^${name} ).*`, 'gm')) ?? []
const words = (name: string): string[] => instructions(name).flatMap((list) => JSON.parse(list))

/** The fields have the names of the OCI image specification. */
export const imageSettings = {
  User: instructions('USER').join(),
  Env: ['PATH=/usr/local/bin:/usr/bin', ...instructions('ENV')],
  Entrypoint: words('ENTRYPOINT'),
  Cmd: words('CMD'),
}
