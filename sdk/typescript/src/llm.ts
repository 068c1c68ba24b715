/** Returns a model's name without publisher, region and snapshot date, as the gateway does. */
export function modelFamily(model: string): string {
  let name = model
    .toLowerCase()
    .replace(/^ft:([^:]*).*/, "$1") // ft:BASE:ORG:SUFFIX:ID
    .replace(/^.*(\/|anthropic\.|openai\.)/, "")
    .replace(/@.*/, "")
    .replace(/^([^:]*):(latest|0)$/, "$1")
    .replace(/^([^:]+-v\d):\d(:.*)?$/, "$1");
  for (const suffix of [/\B-$|-v1$/, /-latest$/, /-\d{8}-v\d$/, /-\d{8}$/, /-\d{4}-\d\d-\d\d$/]) {
    name = name.replace(suffix, "") || name;
  }
  return name || model.toLowerCase();
}
