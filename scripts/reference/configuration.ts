// Generates configuration.md from the flags of a node.
import { options } from '../../src/server/flags.ts'
import { code, page, prose, sentence, table } from './markdown.ts'

export const clientVariables = [
  ['HOLDFAST_ENDPOINTS', 'endpoints', 'The URLs of the nodes or gateways, separated by commas.'],
  ['HOLDFAST_KEY', 'key', 'An access key or a JWT.'],
  ['HOLDFAST_KEY_FILE', 'keyFile', 'A file with the access key or JWT. Set either this or `HOLDFAST_KEY`.'],
  ['HOLDFAST_CA_FILE', 'caFile', 'A PEM file with the CA certificates to trust for `https://` endpoints.'],
  ['HOLDFAST_PRESENT_CLIENT_CERT', null, 'Clients use the next two variables only if this is `true`, `yes` or `1`.'],
  [
    'HOLDFAST_CLIENT_CERT_FILE',
    'clientCertFile',
    'A PEM file with a [client certificate](../operations/proxies.md#client-certificates) for a gateway.',
  ],
  ['HOLDFAST_CLIENT_KEY_FILE', 'clientKeyFile', 'Its private key, unless that is in the same file.'],
  [
    'HOLDFAST_HEADERS',
    'headers',
    '[Extra headers](../operations/proxies.md#extra-headers) for a gateway, one `Name: value` in each line.',
  ],
  ['HOLDFAST_HEADERS_FILE', 'headers', 'A file with those lines. Set either this or `HOLDFAST_HEADERS`.'],
] as const

export function configurationPage(): string {
  return page(
    'Configuration reference',
    'src/server/flags.ts',
    '## Node flags and environment variables',
    `\`holdfast serve\` reads each setting from its flag or, if the flag is absent, from its environment variable.
[Running a cluster](../operations/running.md) explains which ones a cluster needs.`,
    table(
      ['Flag', 'Environment variable', 'Description', 'Default'],
      options.map(({ flag, variable, meaning, byDefault }) => [
        code(`--${flag}`),
        code(variable),
        sentence(meaning),
        prose(byDefault),
      ]),
    ),
    '## Client environment variables',
    `All clients read these variables. A [client option](node-api.md#interface-clientoptions) or a flag takes
precedence, and an empty variable counts as unset.

Replace a file atomically, because a client cannot detect a truncated header value. Keys and headers are reread within about a second, and certificates for each new connection. While a file is missing or
invalid, the last good value stays in use, with one warning. Keep the files on a local disk: a read that hangs, as on a lost network mount,
can cost a client its locks and delay its exit. Its work is still told to stop in time.`,
    table(
      ['Environment variable', 'Client option', 'Description'],
      clientVariables.map(([variable, option, description]) => [
        code(variable),
        option === null ? 'None' : code(option),
        description,
      ]),
    ),
    '[`holdfast run`](cli.md#holdfast-run) lists the variables that it sets for its command.',
  )
}
