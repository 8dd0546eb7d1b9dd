// Generates the reference pages, grouped by what they are made from. Each function returns their texts by file name.
import { cliPage } from './cli.ts'
import { configurationPage } from './configuration.ts'
import { Declarations } from './declarations.ts'
import { errorsPage } from './errors.ts'
import { httpApiPage } from './http-api.ts'
import { recordExamples } from './http-examples.ts'
import { metricsPage } from './metrics.ts'
import { nodeApiPage } from './node-api.ts'
import { scrapeProcess } from './scrape.ts'

export type Pages = Readonly<Record<string, string>>

export async function pagesFromNodes(): Promise<Pages> {
  const [recording, scraped] = await Promise.all([recordExamples(), scrapeProcess()])
  return { 'http-api.md': httpApiPage(recording), 'metrics.md': metricsPage([recording.metrics, scraped]) }
}

export function pagesFromDeclarations(): Pages {
  using declarations = new Declarations()
  return { 'node-api.md': nodeApiPage(declarations), 'errors.md': errorsPage(declarations) }
}

export function pagesFromFlags(): Pages {
  return { 'cli.md': cliPage(), 'configuration.md': configurationPage() }
}
