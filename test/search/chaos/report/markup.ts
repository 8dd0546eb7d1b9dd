// Builds HTML and SVG as text.

export type Attributes = Readonly<Record<string, string | number>>

/** `inner` is markup, not text. */
export function element(name: string, attributes: Attributes, ...inner: readonly string[]): string {
  const given = Object.entries(attributes).map(([key, value]) => ` ${key}="${text(String(value))}"`)
  return `<${name}${given.join('')}>${inner.join('')}</${name}>`
}

export function text(said: string): string {
  return said.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`)
}
