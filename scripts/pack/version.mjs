// Sets the version of the release in every file that has it, or checks that they all have a given version.
import { readFileSync, writeFileSync } from 'node:fs'
import { Command } from 'commander'

/**
 * For each file, relative to the working directory, a pattern for each place that has the version. A pattern matches
 * only the version, and only its first match counts.
 * @type {Record<string, RegExp[]>}
 */
const places = {
  'package.json': [/(?<=^ {2}"version": ")[^"]+/m],
  'package-lock.json': [/(?<=^ {2}"version": ")[^"]+/m, /(?<="": \{[^{}]*"version": ")[^"]+/],
  'clients/python/src/holdfast/__init__.py': [/(?<=^__version__ = ")[^"]+/m],
  'clients/java/pom.xml': [/(?<=^ {2}<version>)[^<]+/m],
  'docs/guides/java.md': [/(?<=<version>)[^<]+/, /(?<=holdfast-client:)[^"]+/],
  'examples/java-workers/pom.xml': [/(?<=holdfast-client<\/artifactId>\s+<version>)[^<]+/],
  'deploy/helm/Chart.yaml': [/(?<=^version: )\S+/m, /(?<=^appVersion: )\S+/m],
  'deploy/kubernetes/kustomization.yaml': [/(?<=newTag: )\S+/],
  'docs/operations/install/helm.md': [/(?<=--set image\.tag=)\S+/],
}

const command = new Command('npm run set-version --')
  .argument('<version>', 'three numbers, such as 1.2.0')
  .option('--check', 'change nothing, and fail if a file has another version')
  .parse()

try {
  setVersion(command.args[0], command.opts())
} catch (error) {
  command.error(error.message)
}

/**
 * @param {string} version
 * @param {{ check?: boolean }} options
 */
function setVersion(version, { check = false }) {
  // npm, Python and Debian each write a prerelease in their own way.
  if (!/^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$/.test(version))
    throw new Error(`The version must be three numbers, such as 1.2.0, not "${version}".`)
  // All files are read before the first is written, so that a missing place changes none of them.
  const changes = Object.keys(places).flatMap((file) => changeOf(file, version) ?? [])
  if (check && changes.length > 0) {
    const files = changes.map(({ file }) => file).join(', ')
    throw new Error(`The version is not ${version} in ${files}. Run npm run set-version -- ${version}`)
  }
  for (const { file, text } of changes) {
    writeFileSync(file, text)
    console.log(file)
  }
}

/**
 * @param {string} file
 * @param {string} version
 * @returns {{ file: string, text: string } | null} Null if the file already has this version.
 */
function changeOf(file, version) {
  const original = readFileSync(file, 'utf8')
  let text = original
  for (const pattern of places[file]) {
    if (!pattern.test(text))
      throw new Error(
        `${file} has no version that matches ${pattern}. Correct the pattern in scripts/pack/version.mjs.`,
      )
    text = text.replace(pattern, version)
  }
  return text === original ? null : { file, text }
}
