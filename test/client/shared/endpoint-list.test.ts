import t from 'tap'
import { parseEndpointArray, parseEndpointList } from '../../../src/client/shared/endpoint-list.ts'
import { isHoldfastError } from '../../../src/client/shared/errors.ts'
import { fc } from '../../support/fast-check.ts'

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
