console.log(neverDefined);
