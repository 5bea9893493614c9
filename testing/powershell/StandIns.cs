// Stand-ins for the parts of .NET that exist on Windows only, or that take paths of Windows.
//
// The scripts write `[IO.File]`. PowerShell looks for a type of exactly that name before it tries `System.IO.File`, so
// the types below take over and the scripts stay as they are. `C:\` is the directory `$WINDOWS_ROOT/c`.
using System;
using System.Collections;
using System.Linq;
using Real = System.IO;

/// With this, `DOTNET_STARTUP_HOOKS` loads the library before PowerShell has looked up any type.
class StartupHook { public static void Initialize() { } }

public static class StandIn {
  public static readonly string Root = Variable("WINDOWS_ROOT");

  public static string Variable(string name) => System.Environment.GetEnvironmentVariable(name);

  public static string State(string name) => Real.File.Exists($"{Root}/{name}") ? Real.File.ReadAllText($"{Root}/{name}") : "";

  /// Gives the process the variables of the machine, as a new login has them.
  public static void LogIn() {
    foreach (DictionaryEntry one in Environment.GetEnvironmentVariables("Machine"))
      Environment.SetEnvironmentVariable((string)one.Key, (string)one.Value);
  }

  /// Runs `$WINDOWS_HOOK`. Returns what it has printed if it fails, and no output otherwise.
  public static string[] RunHook(string[] words) {
    var start = new System.Diagnostics.ProcessStartInfo(Variable("WINDOWS_HOOK"), words) {
      RedirectStandardInput = true, RedirectStandardOutput = true, StandardInputEncoding = System.Text.Encoding.ASCII,
    };
    start.Environment["PATH"] = Variable("WINDOWS_PATH");
    using var hook = System.Diagnostics.Process.Start(start);
    hook.StandardInput.Close();
    var said = hook.StandardOutput.ReadToEnd().Trim();
    hook.WaitForExit();
    return hook.ExitCode == 0 ? new string[0] : new[] { said == "" ? "the hook failed" : said };
  }

  /// Returns the local path of a path of Windows. Names are case-insensitive.
  public static string Map(string path) {
    if (path.Length < 2 || path[1] != ':') return path.Replace('\\', '/');
    var at = Root + "/" + char.ToLowerInvariant(path[0]);
    foreach (var name in path.Substring(2).Split(new[] { '\\', '/' }, StringSplitOptions.RemoveEmptyEntries)) at = Find(at, name);
    return at;
  }

  /// Returns the entry of a local directory with this name in any case, or the path that it would have.
  public static string Find(string directory, string name) {
    if (Real.Directory.Exists(directory))
      foreach (var one in Real.Directory.GetFileSystemEntries(directory))
        if (Real.Path.GetFileName(one).Equals(name, StringComparison.OrdinalIgnoreCase)) return one;
    return directory + "/" + name;
  }

  public static string Unmap(string path) =>
    path.StartsWith(Root + "/c") ? "C:\\" + path.Substring(Root.Length + 2).TrimStart('/').Replace('/', '\\') : path;

  public static void Note(string what) => Real.File.AppendAllText(Root + "/calls.log", what + "\n");

  /// Windows PowerShell 5.1 writes "no output" as `{}` in JSON, where PowerShell 7 writes `null`.
  public static object AsInVersion5(object value) {
    if (ReferenceEquals(value, System.Management.Automation.Internal.AutomationNull.Value)) return new Hashtable();
    var plain = value is System.Management.Automation.PSObject wrapped ? wrapped.BaseObject : value;
    if (plain is object[] list) return list.Select(AsInVersion5).ToArray();
    if (plain is not IDictionary table) return value;
    var copy = new Hashtable();
    foreach (DictionaryEntry one in table) copy[one.Key] = AsInVersion5(one.Value);
    return copy;
  }
}

/// Variables of the machine are files in `$WINDOWS_ROOT/machine`.
public static class Environment {
  static readonly string Machine = StandIn.Root + "/machine";
  static string Place(string name) => StandIn.Find(Machine, name);
  public static void Exit(int status) => System.Environment.Exit(status);
  public static string GetEnvironmentVariable(string name, string target) =>
    target == "Machine" && Real.File.Exists(Place(name)) ? Real.File.ReadAllText(Place(name)) : null;
  public static IDictionary GetEnvironmentVariables(string target) =>
    new Hashtable(Real.Directory.GetFiles(Machine).ToDictionary(Real.Path.GetFileName, Real.File.ReadAllText));
  public static void SetEnvironmentVariable(string name, string value) =>
    System.Environment.SetEnvironmentVariable(name, value == "" ? null : value);
  public static void SetEnvironmentVariable(string name, string value, string target) {
    if (StandIn.State("filtered") != "") throw new System.Security.SecurityException("Requested registry access is not allowed.");
    if (string.IsNullOrEmpty(value)) Real.File.Delete(Place(name)); else Real.File.WriteAllText(Place(name), value);
  }
}

namespace IO {
  using static StandIn;
  public static class File {
    public static bool Exists(string path) => Real.File.Exists(Map(path));
    public static void Delete(string path) => Real.File.Delete(Map(path));
    public static Real.FileStream Create(string path) => Real.File.Create(Map(path));
    public static Real.FileStream OpenRead(string path) => Real.File.OpenRead(Map(path));
    public static string ReadAllText(string path) => Real.File.ReadAllText(Map(path));
    public static Real.FileAttributes GetAttributes(string path) => Real.File.GetAttributes(Map(path));
    public static void WriteAllText(string path, string text) => Real.File.WriteAllText(Map(path), text);
    public static void WriteAllBytes(string path, byte[] bytes) => Real.File.WriteAllBytes(Map(path), bytes);
    public static DateTime GetLastWriteTime(string path) => Real.File.GetLastWriteTime(Map(path));
    public static void Move(string from, string to) => Real.File.Move(Map(from), Map(to));
    public static void Replace(string from, string to, string backup) => Real.File.Replace(Map(from), Map(to), backup);
    public static void SetAccessControl(string path, Security.AccessControl.FileSecurity rules) => Note($"acl {path} {rules.Text}");
  }
  public static class Directory {
    public static bool Exists(string path) => Real.Directory.Exists(Map(path));
    public static void Delete(string path) => Real.Directory.Delete(Map(path));
    public static string[] GetFileSystemEntries(string path) => Real.Directory.GetFileSystemEntries(Map(path)).Select(Unmap).ToArray();
    public static object CreateDirectory(string path) =>
      Real.Directory.Exists(Map(Path.GetPathRoot(path))) ? Real.Directory.CreateDirectory(Map(path))
        : throw new Real.DirectoryNotFoundException($"Could not find a part of the path '{path}'.");
    public static object CreateDirectory(string path, Security.AccessControl.DirectorySecurity rules) {
      Note($"acl {path} {rules.Text}");
      return CreateDirectory(path);
    }
  }
  public static class Path {
    public static string GetPathRoot(string path) => Unmap(path).Substring(0, 3);
    public static string GetFullPath(string path) => Unmap(Real.Path.GetFullPath(Map(path)));
    public static string GetFileName(string path) => path.Split('\\', '/')[^1];
    public static string GetDirectoryName(string path) => Unmap(Real.Path.GetDirectoryName(Map(path)));
    public static string Combine(string first, string second) =>
      second.Length > 1 && second[1] == ':' ? second : Unmap(first).TrimEnd('\\', '/') + "\\" + second;
  }
  public class FileStream : Real.FileStream {
    public FileStream(string path, Real.FileMode mode, Real.FileAccess access, Real.FileShare share) : base(Map(path), mode, access, share) { }
  }
  public class FileInfo {
    public readonly long Length;
    public FileInfo(string path) { Length = new Real.FileInfo(Map(path)).Length; }
  }
  public class DriveInfo {
    public readonly string Name;
    public DriveInfo(string root) { Name = root; }
    public bool IsReady => Real.Directory.Exists(Map(Name));
    public long AvailableFreeSpace => 80L << 30;
  }
}

namespace Diagnostics {
  public static class Process {
    /// .NET Framework begins the input of a child with the preamble of `[Console]::InputEncoding`. With the code page
    /// 65001 that is a byte order mark, until a script sets another encoding (dotnet/runtime#28929).
    public static System.Diagnostics.Process Start(System.Diagnostics.ProcessStartInfo start) {
      start.StandardInputEncoding = System.Console.InputEncoding;
      return System.Diagnostics.Process.Start(start);
    }
  }
}

namespace Security.AccessControl {
  public class FileSecurity { public string Text; public void SetSecurityDescriptorSddlForm(string text) { Text = text; } }
  public class DirectorySecurity : FileSecurity { }
}

namespace Security.Principal {
  public class WindowsIdentity {
    public string Name = StandIn.Variable("COMPUTERNAME") + "\\Administrator";
    public static WindowsIdentity GetCurrent() => new WindowsIdentity();
  }
  public class WindowsPrincipal {
    public WindowsPrincipal(WindowsIdentity identity) { }
    public bool IsInRole(System.Security.Principal.WindowsBuiltInRole role) => StandIn.State("filtered") == "";
  }
}

namespace Net {
  /// Ignores `bypassOnLocal`, which would ask a name server.
  public class WebProxy : System.Net.WebProxy { public WebProxy(string address, bool bypassOnLocal) : base(address, false) { } }
  /// Asks no name server.
  public static class Dns {
    public static System.Net.IPHostEntry GetHostEntry(string name) => new System.Net.IPHostEntry { HostName = StandIn.Variable("COMPUTERNAME") };
    public static System.Net.IPAddress[] GetHostAddresses(string name) => new[] { System.Net.IPAddress.Loopback };
  }
  /// `https://HOST/PATH` becomes `$WINDOWS_WEB/HOST/PATH`, so no request leaves this machine. Proxies are only logged.
  public static class WebRequest {
    public static System.Net.IWebProxy DefaultWebProxy { get; set; }
    public static System.Net.WebRequest Create(string url) {
      var address = new Uri(url);
      if (DefaultWebProxy?.IsBypassed(address) == false) StandIn.Note($"proxy {DefaultWebProxy.GetProxy(address)} {address.Host}");
      var request = System.Net.WebRequest.Create($"{StandIn.Variable("WINDOWS_WEB")}/{address.Host}{address.PathAndQuery}");
      request.Proxy = null;
      return request;
    }
  }
}

/// The host has the addresses in `$WINDOWS_ADDRESS`, each on its own interface, and listens on the ports of RPC and SMB.
namespace Net.NetworkInformation {
  using System.Net;
  public class IPGlobalProperties {
    public static IPGlobalProperties GetIPGlobalProperties() => new IPGlobalProperties();
    public string HostName => StandIn.Variable("COMPUTERNAME");
    public IPEndPoint[] GetActiveTcpListeners() => new[] { new IPEndPoint(IPAddress.Any, 135), new IPEndPoint(IPAddress.Any, 445) };
  }
  public class NetworkInterface {
    public string Name, OperationalStatus = "Up", NetworkInterfaceType = "Ethernet";
    public IPEndPoint[] UnicastAddresses, GatewayAddresses = new IPEndPoint[0];
    public NetworkInterface GetIPProperties() => this;
    static IPEndPoint[] At(params string[] all) => Array.ConvertAll(all, one => new IPEndPoint(IPAddress.Parse(one), 0));
    public static NetworkInterface[] GetAllNetworkInterfaces() =>
      (StandIn.Variable("WINDOWS_ADDRESS") ?? "10.0.0.31").Split(',', StringSplitOptions.RemoveEmptyEntries)
        .Select((address, at) => new NetworkInterface {
          Name = at == 0 ? "Ethernet" : $"Ethernet {at + 1}", UnicastAddresses = At("fe80::1", address),
          GatewayAddresses = at == 0 ? At("10.0.0.1") : At(),
        })
        .Append(new NetworkInterface { Name = "Loopback", NetworkInterfaceType = "Loopback", UnicastAddresses = At("127.0.0.1") })
        .ToArray();
  }
}
