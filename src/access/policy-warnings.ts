// Finds values in the identities that are valid, but probably match nothing that their author meant. Other systems have
// patterns in scopes and subjects, which Holdfast compares literally. A warning names the path, and never quotes the value.
import { describePath, scopedPermissions } from './access-file.ts'
import type { AccessFile } from './access-file.ts'

type Mistakes = readonly (readonly [RegExp, string])[]

const textMistakes: Mistakes = [
  [/^\s|\s$/, 'starts or ends with white space, which is part of the name'],
  [/\ufffd/, 'contains an invalid character: save the file as UTF-8'],
  [/\$[{(]|\{\{|(?:^|[/:])\$[A-Z][A-Z_]+\b/, 'looks like a variable that was not replaced, and is compared literally'],
]

/** `team.*` is missing here, because it is the right scope for names such as `team.report`. */
const patternForms = [
  /(?:^|\/)[+#](?:\/|$)/, // MQTT and Vault
  /(?:^|\.)>$/, // NATS
  /(?:^|[/:])\.[*+]$|^\^|\\[dw.]|\([^()|]*\|[^()]*\)/, // regular expressions
  /\[\^?\w-\w.*\]|\?+(?:$|[/*])/, // shell patterns
  /%$/, // SQL
]

const scopeMistakes: Mistakes = [
  ...textMistakes,
  [/,/, 'contains a comma, which is part of the name: give each scope separately'],
  [
    new RegExp(patternForms.map(({ source }) => source).join('|')),
    'looks like a pattern, but is compared literally: the only wildcard is a final "/" or "*"',
  ],
]

const subjectMistakes: Mistakes = [
  ...textMistakes,
  [/\*|\.\+|^\^/, 'looks like a pattern, but subjects are compared literally: list each one'],
]

export function policyWarnings({ identities, issuers = {} }: AccessFile): readonly string[] {
  const warnings: string[] = []
  const check = (path: string, value: string, mistakes: Mistakes): void => {
    for (const [pattern, why] of mistakes) if (pattern.test(value)) warnings.push(`${describePath(path)} ${why}`)
  }
  for (const [name, identity] of Object.entries(identities)) {
    for (const permission of scopedPermissions)
      for (const [at, scope] of (identity[permission] ?? []).entries())
        check(`.identities.${name}.${permission}[${at}]`, scope, scopeMistakes)
    for (const [alias, subjects] of Object.entries(identity.subjects ?? {}))
      for (const [at, subject] of subjects.entries())
        check(`.identities.${name}.subjects.${alias}[${at}]`, subject, subjectMistakes)
  }
  for (const [alias, entry] of Object.entries(issuers))
    for (const field of ['issuer', 'audience'] as const) check(`.issuers.${alias}.${field}`, entry[field], textMistakes)
  return warnings
}
