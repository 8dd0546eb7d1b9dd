// The drill runs the classes of the Java example, so the manual's Spring code must be an excerpt of them.
import t from 'tap'
import { recipe, transaction } from '../../search/drill/recipes.ts'
import { read } from '../../support/sources.ts'

const page = 'docs/guides/java.md'
const withoutIndentation = (text: string): string => text.replaceAll(/^ +/gm, '').trim()
const readExample = (file: string): string => withoutIndentation(read(`examples/java-workers/${file}`))

t.test("the manual's Spring recipe and transaction are those of the example", async (t) => {
  const classes = recipe({ page, heading: 'Spring Boot', language: 'java' }).split(/^(?=@)/m)
  const source = ['HoldfastConfiguration', 'Workers', 'Billing']
    .map((name) => readExample(`src/main/java/workers/${name}.java`))
    .join('\n')
  for (const excerpt of [...classes, transaction('Spring', 'java')]) t.match(source, withoutIndentation(excerpt))
})

t.test('the example depends on the release of the client that the guide installs', async (t) => {
  t.match(readExample('pom.xml'), withoutIndentation(recipe({ page, heading: 'Install', language: 'xml' })))
})
