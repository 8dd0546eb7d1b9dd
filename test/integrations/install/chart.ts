// Renders the Helm chart without a cluster.
import t from 'tap'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { hostShell, installed } from './shell.ts'

export const directory = temporaryDirectory(t)
export const run = (commands: string) =>
  hostShell(`export PATH='${installed.helm}/bin':$PATH HOME='${directory}'; ${commands}`)
export const template =
  'helm template holdfast deploy/helm -n holdfast --set image.repository=registry.example/holdfast'
export const existing = '--set tls.source=existing,access.existingSecret=holdfast-access'

/** Returns the objects that a command prints, by kind and name. Lists of named items are sorted. */
export async function objectsOf(command: string) {
  const toJson = `kubectl patch --local -f - --type merge -p '{"metadata": {"namespace": null}}' -o json`
  const lines = await run(`${command} | ${toJson} | jq -c 'if .kind == "List" then .items[] else . end'`)
  const sorted = (_key: string, value: unknown): unknown =>
    Array.isArray(value) ? value.toSorted((a, b) => String(a.name).localeCompare(String(b.name))) : value
  const objects = lines.split('\n').map((line) => JSON.parse(line, sorted))
  return Object.fromEntries(objects.map((object) => [`${object.kind}/${object.metadata.name}`, object]))
}

export const podOf = async (flags: string) =>
  (await objectsOf(`${template} ${flags}`))['StatefulSet/holdfast'].spec.template
