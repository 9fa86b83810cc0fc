// Others take the clients into their programs: from what `cmake --install` leaves, which is enough to run the
// programs as well, or from a git repository.
#include <algorithm>
#include <gtest/gtest.h>

#include "tests/e2e/cluster.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

/// Builds tests/gateway/client/consumer, somebody else's project, in `build`; `where` tells it where
/// distri-kv is.
void build_consumer(const std::string& build, const std::string& where) {
  // Joined sources: a third of the time to compile.
  const Finished configured =
      run({"cmake", "-G", "Ninja", "-S", test::source_folder() + "/tests/gateway/client/consumer", "-B",
           build, "-DCMAKE_UNITY_BUILD=ON",
           "-DEXAMPLE=" + test::source_folder() + "/gateway/client/example.cpp", where});
  ASSERT_EQ(configured.code, 0) << configured.out << configured.err;
  const Finished built = run({"cmake", "--build", build}, {.input = "", .environment = {}, .timeout = 300s});
  ASSERT_EQ(built.code, 0) << built.out << built.err;
}

/// A repository of the sources as they are, in `folder`: its URL. There may be none around them.
std::string published(const std::string& folder) {
  const std::string repository = folder + "/distrikv.git";
  const Finished made =
      run({"sh", "-ec",
           "git init --quiet --initial-branch=main; git add --all; "
           "git -c user.name=test -c user.email=test@localhost commit --quiet --message=sources"},
          {.input = "",
           .environment = {"GIT_DIR=" + repository, "GIT_WORK_TREE=" + test::source_folder(),
                           "GIT_CONFIG_GLOBAL=/dev/null"}});
  EXPECT_EQ(made.code, 0) << made.err;
  return "file://" + repository;
}

TEST(Install, AProgramFindsTheClientAndStoresAValue) {
  const TemporaryFolder folder;
  const std::string prefix = folder.path() / "prefix";
  const std::string build = folder.path() / "build";
  const Finished installed = run({"cmake", "--install", test::build_folder(), "--prefix", prefix});
  ASSERT_EQ(installed.code, 0) << installed.err;
  ASSERT_NO_FATAL_FAILURE(build_consumer(build, "-DCMAKE_PREFIX_PATH=" + prefix));

  Cluster cluster(city());
  ASSERT_TRUE(cluster.start_and_wait(kCity));
  const Finished stored = run({build + "/consumer", cluster.rpc("delhi-replica")});
  EXPECT_EQ(stored.out, "Delhi\n") << stored.err;
  EXPECT_EQ(run({prefix + "/bin/distrikv", "get", "city", "--node", cluster.rpc("delhi")}).out, "Delhi");
  EXPECT_EQ(run({prefix + "/bin/distrikvd", "--version"}).code, 0);
  EXPECT_TRUE(std::filesystem::exists(prefix + "/share/bash-completion/completions/distrikv"));
}

TEST(Install, AProjectFetchesTheSourcesAndGetsTheClientAlone) {
  const TemporaryFolder folder;
  ASSERT_NO_FATAL_FAILURE(build_consumer(folder.path(), "-DREPOSITORY=" + published(folder.path())));
  EXPECT_EQ(run({folder.path() / "consumer", "nonsense"}).code, 1) << "the program runs, and finds no node";
  std::vector<std::string> libraries;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder.path())) {
    if (entry.path().extension() == ".a") libraries.push_back(entry.path().stem());
  }
  std::sort(libraries.begin(), libraries.end());
  EXPECT_EQ(libraries, (std::vector<std::string>{"libdkv_client", "libdkv_messages", "libdkv_topology"}));
  EXPECT_FALSE(std::filesystem::exists(folder.path() / "_deps/distrikv-build/bin")) << "programs were built";
  const std::string looked_for = read_file(folder.path() / "CMakeCache.txt");
  for (const std::string server_part : {"lmdb", "httplib", "spdlog", "CLI11", "GTest"}) {
    EXPECT_EQ(looked_for.find(server_part), std::string::npos) << server_part;
  }
}

TEST(Install, PipFetchesThePythonClient) {
  const TemporaryFolder folder;
  const std::string python = folder.path() / "environment/bin/python";
  // Without a network: what the client needs is Debian's.
  ASSERT_EQ(run({"/usr/bin/python3", "-m", "venv", "--system-site-packages", "--without-pip",
                 folder.path() / "environment"})
                .code,
            0);
  const Finished installed =
      run({"/usr/bin/python3", "-m", "pip", "--python", python, "install", "--no-index",
           "--no-build-isolation", "git+" + published(folder.path()) + "#subdirectory=gateway/python"});
  ASSERT_EQ(installed.code, 0) << installed.out << installed.err;

  Cluster cluster(city());
  ASSERT_TRUE(cluster.start_and_wait(kCity));
  const Finished stored = run({python, "-c",
                               "import distrikv, sys\n"
                               "client = distrikv.Client(sys.argv[1])\n"
                               "client.put('city', 'Delhi')\n"
                               "print(client.get('city').decode())",
                               cluster.rpc("delhi-replica")});
  EXPECT_EQ(stored.out, "Delhi\n") << stored.err;
}

}  // namespace
}  // namespace dkv::e2e
