// The license texts and notices of bundled packages, which must accompany every copy.
import { readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const packageDirectory = /^.*node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/

/** `inputs`: the files that a bundle was made from. */
export function licensesOf(inputs) {
  return [...new Set(inputs.flatMap((input) => input.match(packageDirectory) ?? []))]
    .sort((a, b) => a.localeCompare(b, 'en'))
    .flatMap((directory) => readdirSync(directory).map((file) => join(directory, file)))
    .filter((file) => /^(licen[cs]e|notice)/i.test(basename(file)))
    .map((file) => `${dirname(file).replace(/^.*node_modules\//, '')}\n\n${readFileSync(file, 'utf8')}`)
    .join('\n----\n\n')
}
