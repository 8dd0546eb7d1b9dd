// The license texts of bundled packages, which must accompany every copy.
import { readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const packageFolder = /^.*node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/

/** `inputs`: the files that a bundle was made from. */
export function licensesOf(inputs) {
  return [...new Set(inputs.flatMap((input) => input.match(packageFolder) ?? []))]
    .sort((a, b) => a.localeCompare(b, 'en'))
    .flatMap((place) => readdirSync(place).map((file) => join(place, file)))
    .filter((file) => /^licen[cs]e/i.test(basename(file)))
    .map((file) => `${dirname(file).replace(/^.*node_modules\//, '')}\n\n${readFileSync(file, 'utf8')}`)
    .join('\n----\n\n')
}
