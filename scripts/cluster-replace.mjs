// Implements `cluster.sh replace`: tells the cluster that a member has a new disk. Asks one node after the other until
// one confirms.
//
//   node scripts/cluster-replace.mjs MEMBER INCARNATION URL ..
import { headers } from './cluster-key.mjs'

const [member, incarnation, ...urls] = process.argv.slice(2)
for (const url of urls) {
  try {
    const answer = await fetch(`${url}/v1/cluster/members/${member}/replace`, {
      method: 'POST',
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify({ incarnation }),
    })
    if (answer.ok) {
      console.log(`${member} now has disk ${incarnation}`)
      process.exit(0)
    }
    console.error(`${url}: ${(await answer.json()).detail}`)
  } catch (error) {
    console.error(`${url}: ${error.cause?.message ?? error.message}`)
  }
}
console.error('no node confirmed it; you can safely try again')
process.exit(1)
