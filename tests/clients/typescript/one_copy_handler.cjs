// The CommonJS half of one_copy.js.
exports.entryPoints = [require("distrikv"), require("distrikv/fetch"), require("distrikv/express-session")];
exports.handler = () => {
  throw new exports.entryPoints[0].PermanentError("never again");
};
