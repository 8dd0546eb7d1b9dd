// Generates the Debian package's node.conf. The essential settings come from deploy/debian/node.conf; the rest are
// generated from the node's option table, so that none is missing.
import { readFileSync } from 'node:fs'
import { options } from '../../../build/src/server/flags.js'

export function settingsFile() {
  const head = readFileSync('deploy/debian/node.conf', 'utf8')
  const others = options
    .filter(({ variable }) => !head.includes(`${variable}=`))
    .map(({ variable, meaning, byDefault }) => `${comment(meaning)}${comment(`default: ${byDefault}`)}#${variable}=\n`)
  return [head, ...others].join('\n')
}

function comment(text) {
  const variableOf = (quoted, word) => options.find(({ flag }) => word.replace(/^--/, '') === flag)?.variable ?? quoted
  const sentence = text.replace(/^./, (first) => first.toUpperCase()).replaceAll(/`(.*?)`/g, variableOf)
  return sentence.replaceAll(/(.{1,116})(?: |$)/g, '# $1\n')
}
