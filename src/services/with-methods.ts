/** Returns the service with some of its methods replaced. */
export function withMethods<Service extends object>(service: Service, methods: Partial<Service>): Service {
  const replaced = new Map<PropertyKey, unknown>(Object.entries(methods))
  const original = (key: PropertyKey): unknown => {
    const member = Reflect.get(service, key)
    // Methods with private fields need the service itself as `this`.
    return typeof member === 'function' ? member.bind(service) : member
  }
  return new Proxy(service, { get: (_, key) => replaced.get(key) ?? original(key) })
}
