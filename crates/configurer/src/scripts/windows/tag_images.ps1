# Gives images further names: pairs of image and name.
for ($at = 0; $at -lt $args.Count; $at += 2) {
  $said = Run-Docker tag $args[$at] $args[$at + 1]
  if ($LASTEXITCODE -ne 0) { Complain ($said -join "`n"); exit 1 }
}
