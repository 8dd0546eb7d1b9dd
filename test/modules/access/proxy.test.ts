import t from 'tap'
import { proxyFor } from '../../../src/access/proxy.ts'

const HTTPS_PROXY = 'proxy.example:3128'

t.test('NO_PROXY excludes hosts, domains and addresses, on every port or on one', async (t) => {
  const cases: readonly (readonly [list: string, host: string, isExcluded: boolean])[] = [
    ['', 'id.example', false],
    ['other, *', 'id.example', true],
    ['other\tID.example.', 'id.example', true],
    ['id.example', 'id.example.', true],
    ['id.example', 'eu.id.example', true],
    ['id.example', 'grid.example', false],
    ['.id.example', 'id.example', true],
    ['*.id.example', 'eu.id.example', true],
    ['*.id.example', 'id.example', false],
    ['id.example:443', 'id.example', true],
    ['id.example:443', 'id.example:8443', false],
    ['*:8443', 'id.example', false],
    ['10.0.0.1', '10.0.0.1:8443', true],
    ['10.0.0.0/8', '10.0.0.1', false],
    ['fd00::1', '[fd00::1]', true],
    ['[fd00::1]', '[fd00::1]:8443', true],
    ['[fd00::1]:8443', '[fd00::1]:8443', true],
    ['[fd00::1]:8443', '[fd00::1]', false],
  ]
  for (const [NO_PROXY, host, isExcluded] of cases)
    t.equal(
      proxyFor(new URL(`https://${host}`), { HTTPS_PROXY, NO_PROXY }) === null,
      isExcluded,
      `${NO_PROXY}: ${host}`,
    )
})

t.test('a variable in lower case takes precedence unless it is blank, and messages name it', async (t) => {
  const url = new URL('https://id.example')
  t.equal(proxyFor(url, { HTTPS_PROXY, no_proxy: ' ', NO_PROXY: 'id.example' }), null)
  t.match(proxyFor(url, { HTTPS_PROXY, https_proxy: ' ' })?.advice, /^HTTPS_PROXY names the proxy proxy.example:3128,/)
  t.match(proxyFor(url, { HTTPS_PROXY, https_proxy: 'other:1' })?.advice, /^https_proxy names the proxy other:1,/)
  t.throws(() => proxyFor(url, { HTTPS_PROXY, https_proxy: 'socks5://other:1/' }), /http or https URL.*https_proxy/)
})
