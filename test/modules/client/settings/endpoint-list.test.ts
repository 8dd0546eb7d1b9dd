import t from 'tap'
import { parseEndpointArray, parseEndpointList as parseList } from '../../../../src/client/settings/endpoint-list.ts'
import { securitySettingsOf } from '../../../../src/client/settings/default-scheme.ts'
import { isHoldfastError } from '../../../../src/client/types/errors.ts'
import { resolveOptions } from '../../../../src/client/settings/options.ts'
import type { ClientOptions } from '../../../../src/client/types/locks.ts'
import { fc } from '../../../support/fast-check.ts'

function parseEndpointList(text: string, options: Partial<ClientOptions> = {}, variables = {}): readonly string[] {
  return parseList(text, securitySettingsOf(options, variables))
}

t.test('with a CA file, an entry without a scheme uses https', async (t) => {
  t.same(parseEndpointList('a:1,localhost:2', { caFile: 'ca.pem' }), ['https://a:1', 'https://localhost:2'])
  t.same(parseEndpointList('a:1', { key: 'hf_1' }, { HOLDFAST_CA_FILE: 'ca.pem' }), ['https://a:1'])
  t.same(parseEndpointList('http://a:1,b:2', { caFile: 'ca.pem' }), ['http://a:1', 'https://b:2'])
  t.same(parseEndpointList('a:1', {}, { HOLDFAST_CA_FILE: ' ' }), ['http://a:1'], 'an empty variable is unset')
})

t.test('a client with a secret rejects an implied http beyond loopback', async (t) => {
  const message = (secret: string): string =>
    `endpoints: the endpoint "a:1" has no scheme, and ${secret} would be sent in clear text: ` +
    'write https://a:1, or http://a:1 on a trusted network'
  const secrets = [
    ['the access key', { key: 'hf_1' }, {}],
    ['the access key', { keyFile: 'key' }, {}],
    ['the access key', {}, { HOLDFAST_KEY: 'hf_1' }],
    ['the access key', {}, { HOLDFAST_KEY_FILE: 'key' }],
    ['the extra headers', { headers: { Authorization: 'Bearer a' } }, {}],
    ['the extra headers', {}, { HOLDFAST_HEADERS: 'Authorization: Bearer a' }],
    ['the extra headers', {}, { HOLDFAST_HEADERS_FILE: 'headers' }],
  ] as const
  for (const [secret, options, variables] of secrets)
    for (const list of ['a:1', 'localhost:2,a:1', 'http://b:2,a:1'])
      t.throws(() => parseEndpointList(list, options, variables), { code: 'invalid_option', message: message(secret) })
  for (const host of ['localhost.example', 'mylocalhost', '127.0.0.1.example', '0.0.0.0', '128.0.0.1', '[::2]'])
    t.throws(() => parseEndpointList(`${host}:1`, { key: 'hf_1' }), { message: /has no scheme/ }, host)
})

t.test('a client with a key accepts loopback, a written http and an inherited https', async (t) => {
  const withKey = (list: string): readonly string[] => parseEndpointList(list, { key: 'hf_1' })
  for (const host of ['localhost', 'n1.localhost', '127.0.0.1', '127.8.9.10', '[::1]'])
    t.same(withKey(`${host}:1`), [`http://${host}:1`])
  t.same(withKey('http://a:1'), ['http://a:1'])
  t.same(withKey('https://a:1,b:2'), ['https://a:1', 'https://b:2'])
  t.same(parseEndpointList('a:1', { headers: {} }, { HOLDFAST_KEY: '', HOLDFAST_HEADERS: 'A: b' }), ['http://a:1'])
})

t.test('the client applies these rules to HOLDFAST_ENDPOINTS, with its own options', async (t) => {
  t.intercept(process, 'env', { value: { HOLDFAST_ENDPOINTS: 'a.invalid:1' } })
  t.same(resolveOptions({ caFile: 'ca.pem' }).endpoints, ['https://a.invalid:1'])
  t.throws(() => resolveOptions({ key: 'hf_1' }), { message: /has no scheme/ })
})

t.test('an entry without a scheme takes that of the others', async (t) => {
  const secure = ['https://a:7100', 'https://b:7100']
  t.same(parseEndpointList('https://a:7100,b:7100'), secure)
  t.same(parseEndpointList('a:7100,HTTPS://b:7100'), secure)
  t.same(parseEndpointList('a:7100,http://b:7100'), ['http://a:7100', 'http://b:7100'])
  t.same(parseEndpointList('https://a:7100,http://b:7100'), ['https://a:7100', 'http://b:7100'], 'as in a move to TLS')
})

t.test('a list may be written as people type it', async (t) => {
  for (const list of ['a:1;b:2', 'a:1 b:2', 'a:1\r\nb:2\r\n', '\ufeff a:1/ ,\tB:2,', 'a:1,b:2,a:1'])
    t.same(parseEndpointList(list), ['http://a:1', 'http://b:2'], JSON.stringify(list))
  t.same(parseEndpointList('[::1]:7100,https://proxy'), ['https://[::1]:7100', 'https://proxy'])
  t.same(parseEndpointList('proxy'), ['http://proxy'])
})

t.test('an address without a scheme can have a path only after its port', async (t) => {
  for (const list of ['//a:1', '/a:1/', '//a', 'a/.', 'a/locks'])
    t.throws(() => parseEndpointList(list), { code: 'invalid_option', message: /must start with http/ }, list)
  t.same(parseEndpointList('a:1/locks,b:2/locks'), ['http://a:1/locks', 'http://b:2/locks'])
})

t.test('a malformed list is rejected with its cause', async (t) => {
  const causes = {
    ' , ': 'has no address',
    'n1=a:7100': '"n1=a:7100" has a name before the address',
    '7100': 'has no host',
    ':7100': 'has no host',
    'a 7100': '"7100" has no host',
    'http://': 'has no valid host',
    'a,b,c:7100': '"a" has no port',
    'https://a:1,http://b:1,c:1': '"c:1" needs a scheme',
    'https:/a:7100': 'has a malformed scheme',
    'https//a:7100': 'has a malformed scheme',
    'ftp://a': 'must start with http:// or https://',
    'http://a:7100/v1': 'remove /v1',
    'http://a/locks?b': 'has a query',
    'http://a//locks': 'invalid path prefix',
    'a/locks': 'must start with http',
    'a:71000': 'has an invalid port',
    'a:http': 'has an invalid port',
    '::1:7100': 'an IPv6 address',
    '["a:1"]': 'quotation mark',
    'a*b:1': 'has no valid host',
    '--json': 'starts with a dash',
  }
  for (const [list, message] of Object.entries(causes))
    t.throws(() => parseEndpointList(list), { code: 'invalid_option', message }, list)
  t.throws(() => parseEndpointList('http://me:se,cret@a:1'), {
    message: /^endpoints: an address cannot have a user name or password; [\w ]+$/,
  })
})

t.test('the endpoints option is an array, in which every address has its scheme', async (t) => {
  t.throws(() => parseEndpointArray('http://a:1'), { message: 'must be an array' })
  t.throws(() => parseEndpointArray(['https://a:1', 'b:1']), { message: '"b:1" must start with http:// or https://' })
  t.throws(() => parseEndpointArray(['http://a:1,http://b:1']), { message: 'contains a separator' })
  t.throws(() => parseEndpointArray([undefined]), { message: 'must be an array of strings' })
})

t.test(
  'any text is rejected or parsed to normalized URLs, and a list with https:// never defaults to http://',
  async (t) => {
    const parts = [
      'https://',
      'http://',
      'a',
      'b.c',
      '7100',
      ':',
      ':1',
      ',',
      ';',
      ' ',
      '\n',
      '/',
      '\\',
      '[::1]',
      '=',
      '%',
      '?',
    ]
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...parts), { maxLength: 8 }), (chosen) => {
        const list = `https://a:1,${chosen.join('')}`
        try {
          return parseEndpointList(list).every(
            (url) =>
              new URL(url).href.replace(/\/$/, '') === url && (url.startsWith('https:') || list.includes('http://')),
          )
        } catch (error) {
          return isHoldfastError(error) && error.code === 'invalid_option'
        }
      }),
      { numRuns: 2000 },
    )
    t.pass()
  },
)
