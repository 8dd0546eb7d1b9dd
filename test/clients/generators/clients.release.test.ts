// Generates clients with the commands of the guide, compiles all of their code, and runs each against a real node.
import { mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import t from 'tap'
import { packages, Project } from './scenario.ts'

// The first run compiles oapi-codegen, which takes minutes.
t.setTimeout(1_800_000)
const options = { timeout: 900_000 }

t.test('a client of openapi-typescript and openapi-fetch works', { ...options }, async (t) => {
  const project = await Project.create(t, 'typescript')
  symlinkSync(join(packages, 'npm/node_modules'), join(project.directory, 'node_modules'))
  await project.generate('openapi-typescript')
  await project.run('npx', 'tsc', '--strict', '--module', 'nodenext', '--target', 'es2022', 'program.mts')
  await project.check(t, process.execPath, 'program.mjs')
})

t.test('a client of oapi-codegen works', { ...options }, async (t) => {
  const project = await Project.create(t, 'go')
  const inProject = (path: string): string => join(project.directory, path)
  await project.generate('oapi-codegen')
  mkdirSync(inProject('holdfast'))
  renameSync(inProject('holdfast.go'), inProject('holdfast/holdfast.go'))
  await project.run('go', 'build', '-trimpath', '-o', 'program', '.')
  await project.check(t, inProject('program'))
})

t.test('a Java client of openapi-generator works', { ...options }, async (t) => {
  const project = await Project.create(t, 'java')
  const jars = filesIn(join(packages, 'maven'), '.jar')
  const generator = jars.find((jar) => jar.includes('openapi-generator-cli')) ?? ''
  const classPath = ['classes', ...jars.filter((jar) => jar !== generator)].join(delimiter)
  symlinkSync(generator, join(project.directory, 'openapi-generator-cli.jar'))
  await project.generate('openapi-generator-cli')
  const sources = filesIn(join(project.directory, 'holdfast/src/main'), '.java')
  await project.run('javac', '-J-XX:TieredStopAtLevel=1', '-cp', classPath, '-d', 'classes', 'Program.java', ...sources)
  await project.check(t, 'java', '-cp', classPath, 'Program')
})

function filesIn(directory: string, extension: string): readonly string[] {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  return files.filter((file) => file.endsWith(extension)).map((file) => join(directory, file))
}
