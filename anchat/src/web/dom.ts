export function find<Type extends Element = HTMLElement>(selector: string): Type {
  const element = document.querySelector<Type>(selector)
  if (element === null) throw new Error(`the page has no ${selector}`)
  return element
}

export function make<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  properties: Partial<HTMLElementTagNameMap[Name]>,
  ...children: readonly (Node | string)[]
): HTMLElementTagNameMap[Name] {
  const element = Object.assign(document.createElement(name), properties)
  element.append(...children)
  return element
}

/** A list that keeps the element of each key, so that drawing disturbs no selection, focus or click. */
export class KeyedList {
  readonly #parent: Element
  #elements = new Map<unknown, HTMLElement>()

  constructor(parent: Element) {
    this.#parent = parent
  }

  draw(
    entries: Iterable<readonly [key: unknown, create: () => HTMLElement]>,
  ): ReadonlyMap<unknown, HTMLElement> {
    const wanted = new Map([...entries].map(([key, create]) => [key, this.#elements.get(key) ?? create()]))
    for (const [key, element] of this.#elements) if (!wanted.has(key)) element.remove()
    let next = this.#parent.firstElementChild
    for (const element of wanted.values()) {
      if (element === next) next = element.nextElementSibling
      else this.#parent.insertBefore(element, next)
    }
    this.#elements = wanted
    return wanted
  }
}
