// The Express app of calls.mjs. Each request reads its session, and a POST also changes it.
import { once } from "node:events";
import express from "express";
import session from "express-session";

/** Returns the port. */
export async function serve(store) {
  const app = express();
  app.use(session({ store, name: "sid", secret: "bench", resave: false, saveUninitialized: false }));
  app.all("/", (request, response) => {
    if (!request.session.user) throw new Error("the session is missing");
    if (request.method === "POST") request.session.views++;
    response.json({ user: request.session.user, views: request.session.views });
  });
  app.use((error, _request, _response, _next) => {
    console.error(error);
    process.exit(1);
  });
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server.address().port;
}
