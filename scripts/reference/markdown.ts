// The building blocks of the generated pages.

/** Joins blocks with blank lines, and skips empty ones. */
export function blocks(...parts: readonly (string | readonly string[])[]): string {
  return parts
    .flat()
    .filter((part) => part !== '')
    .join('\n\n')
}

/** `source` tells a contributor where to make a change. */
export function page(title: string, source: string, ...parts: readonly (string | readonly string[])[]): string {
  const notice = `<!-- Generated from ${source}. To update it, run: npm run docs:reference -->`
  return `${blocks(notice, `# ${title}`, ...parts)}\n`
}

/** Returns an empty string if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return ''
  const cell = (text: string): string => text.replaceAll(/\s*\n\s*/g, ' ').replaceAll('|', '\\|')
  return [header, header.map(() => '---'), ...rows].map((row) => `| ${row.map(cell).join(' | ')} |`).join('\n')
}

export function code(text: string): string {
  return text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``
}

/** Returns an empty string if the text is blank. The tests of the manual run the languages `sh` and `js`. */
export function codeBlock(language: 'text' | 'ts' | 'http', text: string): string {
  return text.trim() === '' ? '' : `\`\`\`${language}\n${text.replace(/^\n+/, '').trimEnd()}\n\`\`\``
}

/** Escapes `<` outside code spans, where Markdown would read a placeholder such as `<id>` as HTML. */
export function prose(text: string): string {
  return text.replaceAll(/(`[^`]*`)|</g, (_, span: string | undefined) => span ?? '&lt;')
}

/** Turns a help text or schema description into a sentence. A leading identifier keeps its case. */
export function sentence(text = ''): string {
  const trimmed = prose(text.trim())
  const capitalized = trimmed.replace(/^[a-z](?=[a-z'-]*(?:[ ,:;]|$))/, (first) => first.toUpperCase())
  return trimmed === '' || /[.!?]$/.test(trimmed) ? capitalized : `${capitalized}.`
}

/** The anchor that GitHub gives to a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_\- ]/gu, '')
    .replaceAll(' ', '-')
}
