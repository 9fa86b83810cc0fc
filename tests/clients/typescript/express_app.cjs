// An application with logins: express_app.cjs NODE_URL... It sends its port to the parent process.
const express = require("express");
const session = require("express-session");
const { SessionStore } = require("distrikv/express-session");
const { Client } = require("distrikv");

const store = new SessionStore(new Client({ nodes: process.argv.slice(2), timeoutMs: 60_000 }));
const app = express();
app.use(session({ store, secret: "test", resave: false, saveUninitialized: false, cookie: { maxAge: 3_600_000 } }));
app.post("/login/:user", (request, response, next) => request.session.regenerate((error) => {
  if (error) return next(error);
  request.session.user = request.params.user;
  response.send("welcome");
}));
// It changes its session and sends the headers, and ends with the request's body.
app.post("/slow", (request, response) => {
  request.session.visits = 1;
  response.flushHeaders();
  request.on("end", () => response.end()).resume();
});
app.get("/me", (request, response) => response.send(request.session.user ?? "nobody"));
app.post("/logout", (request, response, next) => request.session.destroy((error) => (error ? next(error) : response.send("bye"))));

const server = app.listen(0, "127.0.0.1", () => process.send(server.address().port));
process.on("disconnect", () => process.exit());
