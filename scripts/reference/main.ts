// `npm run docs:reference`: rewrites the generated pages in docs/reference from a built checkout.
import { writeFileSync } from 'node:fs'
import { packageFile } from '../../src/base/package-files.ts'
import { pagesFromDeclarations, pagesFromFlags, pagesFromNodes } from './pages.ts'

const pages = { ...pagesFromFlags(), ...pagesFromDeclarations(), ...(await pagesFromNodes()) }
for (const [name, text] of Object.entries(pages)) writeFileSync(packageFile(`docs/reference/${name}`), text)
