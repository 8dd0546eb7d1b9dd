// Runs test files with their full TAP output, each in a process of its own, for a contributor who works on them.
import { createInterface } from 'node:readline'
import { run, testEnvironment, withCompileCache } from './runner.mjs'

/**
 * Stops at the first file that fails, and returns an exit code.
 * @param {string[]} files
 * @param {object} options
 * @param {string[]} options.grep Text or a /pattern/ for each level of nested tests.
 * @param {string[]} options.nodeFlags
 */
export async function runSingleFiles(files, { grep, nodeFlags }) {
  const env = { ...testEnvironment, ...withCompileCache }
  if (grep.length > 0) env.TAP_GREP = grep.map(patternOf).join('\n')
  // A test that is stopped at a breakpoint must not time out.
  if (nodeFlags.some((flag) => flag.startsWith('--inspect'))) env.TAP_TIMEOUT = '0'
  const selectedTest = `${'    '.repeat(Math.max(0, grep.length - 1))}# Subtest`
  const preload = `--import=${import.meta.resolve('./exact-patterns.mjs')}`
  let hasMatch = grep.length === 0
  for (const file of files) {
    const { child, status } = run([...nodeFlags, preload, file], { env, stdio: ['inherit', 'pipe', 'inherit'] })
    for await (const line of createInterface({ input: child.stdout })) {
      hasMatch ||= line.startsWith(selectedTest)
      console.log(line)
    }
    if ((await status) !== 0) return status
  }
  if (!hasMatch)
    console.error(`No test has a title that matches ${grep.map((text) => `"${text}"`).join(' and then ')}.`)
  return hasMatch ? 0 : 1
}

function patternOf(text) {
  return /^\/.*\/[a-z]*$/.test(text) ? text : text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
