// Builds the Java client's jar, POM, sources and Javadoc into the directory that is its argument. It builds a copy of
// the source, so that no class of an earlier build can reach the jar.
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

const destination = process.argv[2]
const name = `holdfast-client-${JSON.parse(readFileSync('package.json', 'utf8')).version}`
const copy = mkdtempSync(join(tmpdir(), 'holdfast-java-'))
try {
  cpSync('clients/java', copy, { recursive: true, filter: (path) => basename(path) !== 'target' })
  // Maven reports errors on stdout.
  execFileSync('mvn', ['--batch-mode', '--quiet', '-Prelease', 'package'], { cwd: copy, stdio: ['ignore', 2, 2] })
  for (const file of [`${name}.jar`, `${name}-sources.jar`, `${name}-javadoc.jar`])
    cpSync(join(copy, 'target', file), join(destination, file))
  cpSync(join(copy, 'dependency-reduced-pom.xml'), join(destination, `${name}.pom`))
} finally {
  rmSync(copy, { recursive: true, force: true })
}
