// Implements `cluster.sh backup`: asks one node after the other and keeps the first complete backup. The file gets its
// name only when all of it is on disk.
//
//   node scripts/cluster-backup.mjs FILE URL ..
import { open, rename, rm } from 'node:fs/promises'
import { headers } from './cluster-key.mjs'

const [file, ...urls] = process.argv.slice(2)
const unfinished = `${file}.unfinished`
for (const url of urls) {
  try {
    const bytes = await save(url)
    console.log(`${file}: ${bytes} bytes from ${url}`)
    process.exit(0)
  } catch (error) {
    await rm(unfinished, { force: true })
    console.error(`${url}: ${error.cause?.message ?? error.message}`)
  }
}
console.error('no node could provide a backup')
process.exit(1)

async function save(url) {
  const answer = await fetch(`${url}/v1/backup`, { headers })
  if (!answer.ok) throw new Error((await answer.json()).detail)
  const handle = await open(unfinished, 'w')
  let bytes = 0
  try {
    for await (const piece of answer.body) {
      await handle.writeFile(piece)
      bytes += piece.length
    }
    await handle.sync()
  } finally {
    await handle.close()
  }
  await rename(unfinished, file)
  return bytes
}
