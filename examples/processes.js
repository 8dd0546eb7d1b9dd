// Starts the processes of an example and reads their output: each prints one JSON object per line.
import { spawn } from 'node:child_process'
import { extname } from 'node:path'
import { createInterface } from 'node:readline'

const interpreters = { '.js': [process.execPath], '.py': ['python3'] }

/** Starts a script or an executable from a directory, and echoes its output. */
export function startProgram(folder, file, ...args) {
  const [program, ...words] = [...(interpreters[extname(file)] ?? []), `${folder}/${file}`, ...args]
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'inherit'] })
  // Ctrl-C also stops the temporary cluster, so a program that shuts down gracefully would wait for it in vain.
  process.once('SIGINT', () => process.exit(130))
  process.once('exit', () => child.kill('SIGKILL'))
  const said = []
  const waiting = new Set()
  createInterface({ input: child.stdout }).on('line', (line) => {
    console.log(`${args[0].padEnd(8)} ${line}`)
    said.push(JSON.parse(line))
    for (const look of waiting) look()
  })
  const ended = new Promise((resolve) => child.once('exit', resolve))
  return {
    name: args[0],
    said,
    ended,
    kill: (signal) => child.kill(signal),
    /** Resolves to the first line, past or future, for which `isIt` is true. */
    heard: (isIt) =>
      new Promise((resolve) => {
        const look = () => {
          const line = said.find(isIt)
          if (line === undefined) return
          waiting.delete(look)
          resolve(line)
        }
        waiting.add(look)
        look()
      }),
  }
}

export function say(line) {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}
