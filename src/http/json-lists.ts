// Lists of a response that are serialized piece by piece. Serializing 200,000 items at once would block the event loop
// for a quarter of a second. No schema filters these items, so they must have only the fields of the response.
export class JsonLists {
  readonly #pieces = new Map<string, Buffer[]>()

  append(name: string, items: readonly object[]): void {
    const pieces = this.#pieces.get(name) ?? []
    this.#pieces.set(name, pieces)
    if (items.length === 0) return
    pieces.push(Buffer.from(`${pieces.length === 0 ? '' : ','}${JSON.stringify(items).slice(1, -1)}`))
  }

  /** The JSON of a body that has at least one field, with the lists as further fields. */
  addTo(body: object): Buffer {
    const lists = [...this.#pieces].flatMap(([name, pieces]) => [
      Buffer.from(`,"${name}":[`),
      ...pieces,
      Buffer.from(']'),
    ])
    return Buffer.concat([Buffer.from(JSON.stringify(body).slice(0, -1)), ...lists, Buffer.from('}')])
  }
}
